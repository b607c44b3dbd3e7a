package rockpool.tls;

import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.security.Provider;
import java.security.Security;
import java.util.Map;
import javax.security.auth.callback.Callback;
import javax.security.auth.callback.CallbackHandler;
import javax.security.auth.callback.NameCallback;
import javax.security.auth.callback.PasswordCallback;
import javax.security.auth.callback.UnsupportedCallbackException;
import javax.security.sasl.Sasl;
import javax.security.sasl.SaslClient;
import javax.security.sasl.SaslClientFactory;
import javax.security.sasl.SaslException;

/**
 * Logs Alluxio's client in with the user and token that {@code rockpool login --export} wrote to a file.
 *
 * <p>Hadoop's shell, Spark and Hive cannot give that client a password. But it gets its SASL mechanism from Java's
 * security providers, so this factory supplies one. Other users of PLAIN in the same process, such as Kafka, are left
 * to Java's own factory. The file is read for each login, so a running engine picks up a renewed token.
 */
final class TokenLogin implements SaslClientFactory {
  static final String FILE = "rockpool-login";
  private static final String MECHANISM = "PLAIN";
  /** Compared by name, since an engine may load Alluxio's client more than once. */
  private static final String ALLUXIO_HANDLER = "alluxio.security.authentication.plain.PlainSaslClientCallbackHandler";

  private final File file;

  private TokenLogin(File file) {
    this.file = file;
  }

  static void install(File file) {
    Security.insertProviderAt(new FactoryProvider(new TokenLogin(file)), 1);
  }

  @Override
  public String[] getMechanismNames(Map<String, ?> properties) {
    return new String[] {MECHANISM};
  }

  @Override
  public SaslClient createSaslClient(String[] mechanisms, String hadoopUser, String protocol, String server,
      Map<String, ?> properties, CallbackHandler handler) throws SaslException {
    if (handler == null || !handler.getClass().getName().equals(ALLUXIO_HANDLER)) {
      return null;
    }
    // The login replaces the account of the process. Another user of Hadoop, as with Hive's doAs, is impersonated.
    boolean isOwn = accountOf(handler).equals(hadoopUser);
    return Sasl.createSaslClient(mechanisms, isOwn ? null : hadoopUser, protocol, server, properties, credentials());
  }

  private static String accountOf(CallbackHandler handler) throws SaslException {
    NameCallback name = new NameCallback("user");
    try {
      handler.handle(new Callback[] {name});
    } catch (IOException | UnsupportedCallbackException error) {
      throw new SaslException("Alluxio's client does not name its user", error);
    }
    return name.getName();
  }

  private CallbackHandler credentials() throws SaslException {
    String[] fields;
    try {
      fields = new String(Files.readAllBytes(file.toPath()), StandardCharsets.UTF_8).trim().split(" ");
    } catch (IOException error) {
      throw new SaslException("Cannot read the login in " + file + ": " + error, error);
    }
    if (fields.length != 2) {
      throw new SaslException(file + " is not of the form USER TOKEN. Make it with: rockpool login --export FOLDER");
    }
    return callbacks -> {
      for (Callback callback : callbacks) {
        if (callback instanceof NameCallback) {
          ((NameCallback) callback).setName(fields[0]);
        } else if (callback instanceof PasswordCallback) {
          ((PasswordCallback) callback).setPassword(fields[1].toCharArray());
        } else {
          throw new UnsupportedCallbackException(callback);
        }
      }
    };
  }

  private static final class FactoryProvider extends Provider {
    private static final long serialVersionUID = 1;

    @SuppressWarnings("deprecation") // Java 8 has no other constructor
    FactoryProvider(TokenLogin factory) {
      super("RockpoolTokenLogin", 1.0, "SASL PLAIN with a token of Rockpool, for Alluxio's client");
      putService(new Service(this, "SaslClientFactory", MECHANISM, TokenLogin.class.getName(), null, null) {
        @Override
        public Object newInstance(Object ignored) {
          return factory;
        }
      });
    }
  }
}
