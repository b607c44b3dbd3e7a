package rockpool.hadoop;

import alluxio.conf.AlluxioConfiguration;
import alluxio.conf.PropertyKey;
import alluxio.grpc.GetServiceVersionPRequest;
import alluxio.grpc.ServiceType;
import alluxio.grpc.ServiceVersionClientServiceGrpc;
import alluxio.master.MasterInquireClient;
import alluxio.security.user.UserState;
import alluxio.util.ConfigurationUtils;
import alluxio.util.network.tls.SslContextProvider;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.netty.NettyChannelBuilder;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/** Asks whether any master leads. It needs no login, and has connections of its own, which no other call can block. */
final class LeaderProbe {
  private static final long DEADLINE_MS = 2500;
  private static final GetServiceVersionPRequest REQUEST =
      GetServiceVersionPRequest.newBuilder().setServiceType(ServiceType.META_MASTER_CLIENT_SERVICE).build();
  private static final Set<Status.Code> REFUSALS = EnumSet.of(Status.Code.UNAUTHENTICATED, Status.Code.PERMISSION_DENIED);

  private final AlluxioConfiguration configuration;
  private Future<InetSocketAddress> zooKeeperLookup;

  LeaderProbe(AlluxioConfiguration configuration) {
    this.configuration = configuration;
  }

  boolean findsLeader() throws InterruptedIOException {
    List<ManagedChannel> channels = new ArrayList<>();
    try {
      List<Future<?>> calls = new ArrayList<>();
      for (InetSocketAddress master : candidates()) {
        ManagedChannel channel = connect(master);
        channels.add(channel);
        calls.add(ServiceVersionClientServiceGrpc.newFutureStub(channel)
            .withDeadlineAfter(DEADLINE_MS, TimeUnit.MILLISECONDS)
            .getServiceVersion(REQUEST));
      }
      return calls.stream().anyMatch(LeaderProbe::isAnswered);
    } finally {
      channels.forEach(ManagedChannel::shutdownNow);
    }
  }

  private static boolean isAnswered(Future<?> call) {
    try {
      Background.resultOf(call);
      return true;
    } catch (IOException failure) {
      return REFUSALS.contains(Status.fromThrowable(failure).getCode());
    }
  }

  private synchronized List<InetSocketAddress> candidates() throws InterruptedIOException {
    if (!configuration.getBoolean(PropertyKey.ZOOKEEPER_ENABLED)) {
      return ConfigurationUtils.getMasterRpcAddresses(configuration);
    }
    if (zooKeeperLookup == null || zooKeeperLookup.isDone()) {
      zooKeeperLookup = Background.start(() ->
          MasterInquireClient.Factory.create(configuration, UserState.Factory.create(configuration)).getPrimaryRpcAddress());
    }
    if (!Background.endsWithin(zooKeeperLookup, DEADLINE_MS)) {
      return Collections.emptyList();
    }
    try {
      return Collections.singletonList(Background.resultOf(zooKeeperLookup));
    } catch (IOException noLeader) {
      return Collections.emptyList();
    }
  }

  private ManagedChannel connect(InetSocketAddress master) {
    NettyChannelBuilder builder = NettyChannelBuilder.forAddress(master.getHostString(), master.getPort());
    return configuration.getBoolean(PropertyKey.NETWORK_TLS_ENABLED)
        ? builder.sslContext(SslContextProvider.Factory.create(configuration).getClientSslContext()).build()
        : builder.usePlaintext().build();
  }
}
