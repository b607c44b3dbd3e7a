package rockpool.hadoop;

import java.io.IOException;
import java.net.URI;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.Path;

/** Reads the cluster's mounts. During an outage, the last known ones tell which locations need no cluster. */
final class MountTable {
  private static final long TTL_NANOS = TimeUnit.SECONDS.toNanos(5);

  private final URI store;
  private final Configuration configuration;
  private final ClusterFileSystem cluster;
  /** As of `client setup`; null without that setting. */
  private final Mounts configured;
  private volatile Mounts last;
  private volatile long readNanos;

  MountTable(URI store, Configuration configuration, ClusterFileSystem cluster) throws IOException {
    this.store = store;
    this.configuration = configuration;
    this.cluster = cluster;
    String[] entries = configuration.getTrimmedStrings("rockpool.fs.mounts");
    configured = entries.length == 0 ? null : Mounts.listed(store, entries);
  }

  /** For reads. Waits for the cluster. */
  Mounts recent() throws IOException {
    return isRecent() ? last : current();
  }

  /** Never waits out an outage. True if that leaves the answer unknown. */
  boolean mayShow(Path location) throws IOException {
    try {
      return (isRecent() ? last : cluster.availability.unlessDown(this::current)).resolve(location) != null;
    } catch (Availability.OutageException outage) {
      return known() == null || known().resolve(location) != null;
    }
  }

  /** For changes, which an outdated table would send to another store. Waits for the cluster only if they may show in it. */
  Mounts forChange(Path... locations) throws IOException {
    try {
      return cluster.availability.unlessDown(this::current);
    } catch (Availability.OutageException outage) {
      Mounts known = known();
      return known != null && Stream.of(locations).allMatch(location -> known.treesShowing(location).isEmpty()) ? known : current();
    }
  }

  void requireServerOfDriver() throws IOException {
    if (known() != null) {
      requireServer(known());
    }
  }

  private Mounts known() {
    return last == null ? configured : last;
  }

  private boolean isRecent() {
    return last != null && System.nanoTime() - readNanos < TTL_NANOS;
  }

  private Mounts current() throws IOException {
    Mounts current = new Mounts(store, cluster.mountTable());
    if (!driverEndpoint().isEmpty()) {
      requireServer(current);
    }
    readNanos = System.nanoTime();
    last = current;
    return current;
  }

  private void requireServer(Mounts mounts) throws IOException {
    if (configuration.getBoolean("rockpool.fs.endpoint.check", true)) {
      mounts.requireServer(driverEndpoint());
    }
  }

  private String driverEndpoint() {
    return configuration.getTrimmed("fs.s3a.bucket." + store.getAuthority() + ".endpoint", configuration.getTrimmed("fs.s3a.endpoint", ""));
  }
}
