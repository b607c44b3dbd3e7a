package rockpool.failover;

import io.grpc.ManagedChannel;
import io.grpc.netty.NettyChannelBuilder;
import java.net.InetSocketAddress;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.UnaryOperator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Closes the channels of Alluxio's client to masters and workers that have gone silent. The client needs up to minutes to
 * notice those, but retries elsewhere as soon as a channel closes.
 *
 * <p>Time is counted in ticks of this thread, so a pause of the client's own process is not blamed on the servers.
 */
final class FailureDetector implements Runnable {
  private static final Logger LOG = LoggerFactory.getLogger(FailureDetector.class);
  private static final long TICK_MS = 100;
  /** A server without channels is watched this long after its last reply. By then the masters no longer offer it. */
  private static final long FORGET_MS = 60_000;
  /** Like the client's pool of channels, there is one detector for each class loader. */
  private static final Set<InetSocketAddress> SILENT = ConcurrentHashMap.newKeySet();
  private static Thread thread;

  private final Map<InetSocketAddress, Heartbeat> heartbeats = new HashMap<>();
  private final long timeoutMs;
  private final UnaryOperator<NettyChannelBuilder> security;

  private FailureDetector(long timeoutMs, UnaryOperator<NettyChannelBuilder> security) {
    this.timeoutMs = timeoutMs;
    this.security = security;
  }

  static synchronized void start(long timeoutMs, UnaryOperator<NettyChannelBuilder> security) {
    if (thread == null) {
      thread = new Thread(new FailureDetector(timeoutMs, security), "rockpool-failure-detector");
      thread.setDaemon(true);
      thread.start();
    }
  }

  static Set<InetSocketAddress> silentServers() {
    return Collections.unmodifiableSet(SILENT);
  }

  @Override
  public void run() {
    try {
      while (true) {
        Thread.sleep(TICK_MS);
        tick(PooledChannels.byServer());
      }
    } catch (InterruptedException | ReflectiveOperationException | RuntimeException failure) {
      LOG.error("Silent hosts are no longer detected. Is another version of Alluxio's client on the class path?", failure);
    } finally {
      SILENT.clear();
      heartbeats.values().forEach(Heartbeat::close);
    }
  }

  private void tick(Map<InetSocketAddress, List<ManagedChannel>> channels) throws InterruptedException {
    for (InetSocketAddress server : channels.keySet()) {
      heartbeats.computeIfAbsent(server, any -> new Heartbeat(() -> connect(server)));
    }
    for (InetSocketAddress server : heartbeats.keySet().toArray(new InetSocketAddress[0])) {
      Heartbeat heartbeat = heartbeats.get(server);
      heartbeat.advance(TICK_MS);
      long silentMs = heartbeat.silentMs();
      if (!channels.containsKey(server) && (silentMs == 0 || silentMs > timeoutMs + FORGET_MS)) {
        heartbeats.remove(server).close();
        SILENT.remove(server);
      } else if (silentMs < timeoutMs) {
        SILENT.remove(server);
      } else {
        if (SILENT.add(server)) {
          LOG.warn("{} has not answered for {} ms: its connections are closed until it does", server, silentMs);
        }
        channels.getOrDefault(server, Collections.emptyList()).forEach(ManagedChannel::shutdownNow);
      }
    }
  }

  private ManagedChannel connect(InetSocketAddress server) {
    return security.apply(NettyChannelBuilder.forAddress(server.getHostName(), server.getPort())).build();
  }
}
