package rockpool.failover;

import alluxio.conf.AlluxioConfiguration;
import alluxio.conf.PropertyKey;
import alluxio.security.authentication.AuthType;
import alluxio.util.FormatUtils;
import org.slf4j.LoggerFactory;
import rockpool.tls.PemSslContextProvider;

/**
 * Starts the {@link FailureDetector}. Name this class in alluxio.network.tls.ssl.context.provider.classname: that is the
 * one plug-in which Alluxio's client loads before its first connection, with or without TLS.
 */
public class FailoverProvider extends PemSslContextProvider {
  private static final String TIMEOUT_OPTION = "rockpool.failover.timeout";
  private static final long TIMEOUT_MS_MIN = 1000;

  @Override
  public void init(AlluxioConfiguration configuration) {
    super.init(configuration);
    if (configuration.getEnum(PropertyKey.SECURITY_AUTHENTICATION_TYPE, AuthType.class) == AuthType.NOSASL) {
      // The client replaces a closed channel to a worker only when its login stream has ended.
      LoggerFactory.getLogger(FailoverProvider.class).warn("Silent hosts are not detected with NOSASL");
      return;
    }
    long timeoutMs = FormatUtils.parseTimeSize(System.getProperty(TIMEOUT_OPTION, "3s"));
    if (timeoutMs < TIMEOUT_MS_MIN) {
      throw new IllegalArgumentException("Set " + TIMEOUT_OPTION + " to 1s or more");
    }
    boolean hasTls = configuration.getBoolean(PropertyKey.NETWORK_TLS_ENABLED);
    FailureDetector.start(timeoutMs, builder -> hasTls ? builder.sslContext(getClientSslContext()) : builder.usePlaintext());
  }
}
