package rockpool.hadoop;

import alluxio.conf.AlluxioConfiguration;
import alluxio.conf.PropertyKey;
import alluxio.exception.status.UnavailableException;
import alluxio.master.MasterInquireClient;
import alluxio.util.ConfigurationUtils;
import java.io.Closeable;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.apache.hadoop.io.IOUtils;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Whether a cluster is down, as all file systems of this process see it.
 *
 * <p>A slow call only starts a probe. So neither a long listing nor a refused login, which Alluxio's client retries, counts
 * as an outage.
 */
final class Availability {
  private static final Logger LOG = LoggerFactory.getLogger(Availability.class);
  private static final long INTERVAL_MS = 250;
  /** A single probe can fail because this process has paused, or is still loading classes. */
  private static final int FAILURES_MIN = 2;
  private static final Map<String, Availability> BY_CLUSTER = new ConcurrentHashMap<>();

  final long timeoutMs;
  private final String masters;
  private final LeaderProbe probe;
  private final Queue<Closeable> unclosed = new ConcurrentLinkedQueue<>();
  private volatile boolean isDown;
  private Future<?> probing = CompletableFuture.completedFuture(null);
  private volatile Future<?> stalledRead = CompletableFuture.completedFuture(null);

  static final class OutageException extends IOException {
    private static final long serialVersionUID = 1;

    OutageException(String masters) {
      super("No master leads at " + masters);
    }
  }

  private Availability(String masters, AlluxioConfiguration configuration, long timeoutMs) {
    this.masters = masters;
    this.timeoutMs = timeoutMs;
    probe = new LeaderProbe(configuration);
  }

  static Availability of(AlluxioConfiguration configuration, long timeoutMs) {
    String masters = configuration.getBoolean(PropertyKey.ZOOKEEPER_ENABLED)
        ? MasterInquireClient.Factory.getConnectDetails(configuration).toString()
        : ConfigurationUtils.getMasterRpcAddresses(configuration).stream()
            .map(master -> master.getHostString() + ":" + master.getPort())
            .collect(Collectors.joining(","));
    return BY_CLUSTER.computeIfAbsent(masters + " " + timeoutMs, any -> new Availability(masters, configuration, timeoutMs));
  }

  /** Runs a call that changes nothing, or throws OutageException. */
  <T> T unlessDown(Call<T> call) throws IOException {
    requireUp();
    Future<T> running = Background.start(call);
    try {
      while (!Background.endsWithin(running, INTERVAL_MS)) {
        suspect();
        requireUp();
      }
      return Background.resultOf(running);
    } catch (UnavailableException retriesUsedUp) {
      Future<?> verdict = suspect();
      while (!Background.endsWithin(verdict, INTERVAL_MS)) {
        requireUp();
      }
      throw retriesUsedUp;
    } finally {
      running.cancel(true);
    }
  }

  /** Waits for a call of a worker. False if it has not ended within the timeout. */
  boolean endsInTime(Future<?> call) throws InterruptedIOException {
    for (long waitedMs = 0; waitedMs < timeoutMs && servesData(); waitedMs += INTERVAL_MS) {
      if (Background.endsWithin(call, INTERVAL_MS)) {
        return true;
      }
      suspect();
    }
    return call.isDone();
  }

  boolean servesData() {
    return !isDown && stalledRead.isDone();
  }

  /** Other streams avoid the workers until this read ends. It goes on retrying, and so finds out when they are back. */
  synchronized void noteStalled(Future<?> read) {
    if (servesData()) {
      LOG.warn("A worker of {} has sent no data for {} ms. Reads bypass the cache until it does", masters, timeoutMs);
      stalledRead = read;
    }
  }

  /** A client that closes sends its last metrics under a lock that new clients need. So it is closed only while a master leads. */
  void closeWhenUp(Closeable client) throws InterruptedIOException {
    unclosed.add(client);
    if (!isDown) {
      Background.endsWithin(Background.start(() -> probe.findsLeader() ? closeClients() : suspect()), 4 * INTERVAL_MS);
    }
  }

  private Void closeClients() {
    for (Closeable client = unclosed.poll(); client != null; client = unclosed.poll()) {
      IOUtils.closeStream(client);
    }
    return null;
  }

  private void requireUp() throws OutageException {
    if (isDown) {
      throw new OutageException(masters);
    }
  }

  private synchronized Future<?> suspect() {
    if (probing.isDone()) {
      probing = Background.start(this::awaitLeader);
    }
    return probing;
  }

  private Void awaitLeader() throws InterruptedIOException {
    long deadlineNanos = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMs);
    try {
      for (long failures = 1; !probe.findsLeader(); failures++) {
        if (!isDown && failures >= FAILURES_MIN && System.nanoTime() - deadlineNanos >= 0) {
          LOG.warn("No master has led at {} for {} ms. With rockpool.fs.fallback, reads bypass the cache until one does, "
              + "and miss files that are not persisted. Changes of mounted locations wait", masters, timeoutMs);
          isDown = true;
        }
        Background.sleep(isDown ? 4 * INTERVAL_MS : INTERVAL_MS);
      }
      if (isDown) {
        LOG.info("A master leads at {} again", masters);
      }
    } finally {
      isDown = false;
    }
    Background.start(this::closeClients);
    Background.sleep(4 * INTERVAL_MS); // limits the probes of a cluster that is merely slow
    return null;
  }
}
