package rockpool.tls;

import alluxio.conf.AlluxioConfiguration;
import alluxio.conf.PropertyKey;
import alluxio.util.network.tls.SslContextProvider;
import io.grpc.netty.GrpcSslContexts;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import java.io.File;
import javax.net.ssl.SSLException;

/**
 * TLS for Alluxio's client, which brings the switch alluxio.network.tls.enabled but no class behind it. Name this one in
 * alluxio.network.tls.ssl.context.provider.classname.
 *
 * <p>It reads ca.pem, and cert.pem with key.pem where they are readable, from the folder of the Java option or
 * environment variable below, or from "security" in Alluxio's folder of settings. Without ca.pem, the CAs that Java
 * trusts count. If the folder has a file rockpool-login, the client logs in with it: see {@link TokenLogin}.
 */
public class PemSslContextProvider implements SslContextProvider {
  private static final String OPTION = "rockpool.security.dir";
  private static final String VARIABLE = "ROCKPOOL_SECURITY_DIR";

  private File folder;

  @Override
  public void init(AlluxioConfiguration configuration) {
    String given = System.getProperty(OPTION, System.getenv(VARIABLE));
    folder = given == null ? new File(configuration.getString(PropertyKey.CONF_DIR), "security") : new File(given);
    // Without TLS, the token would cross the network in the clear.
    if (configuration.getBoolean(PropertyKey.NETWORK_TLS_ENABLED) && file(TokenLogin.FILE).exists()) {
      TokenLogin.install(file(TokenLogin.FILE));
    }
  }

  private File file(String name) {
    return new File(folder, name);
  }

  private SslContext build(SslContextBuilder builder) {
    if (file("ca.pem").canRead()) {
      builder.trustManager(file("ca.pem"));
    }
    try {
      return builder.build();
    } catch (SSLException | IllegalArgumentException error) {
      throw new IllegalStateException("Cannot use the certificates in " + folder + ": " + error.getMessage(), error);
    }
  }

  @Override
  public SslContext getClientSslContext() {
    SslContextBuilder builder = GrpcSslContexts.forClient();
    if (file("key.pem").canRead()) {
      builder.keyManager(file("cert.pem"), file("key.pem"));
    }
    return build(builder);
  }

  @Override
  public SslContext getServerSSLContext() {
    return build(GrpcSslContexts.forServer(file("cert.pem"), file("key.pem")));
  }

  @Override
  public SslContext getSelfSignedClientSslContext() {
    return getClientSslContext();
  }

  @Override
  public SslContext getSelfSignedServerSslContext() {
    return getServerSSLContext();
  }
}
