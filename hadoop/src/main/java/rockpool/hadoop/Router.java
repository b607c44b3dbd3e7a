package rockpool.hadoop;

import alluxio.exception.status.InvalidArgumentException;
import java.io.Closeable;
import java.io.FileNotFoundException;
import java.io.IOException;
import java.net.URI;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.Pattern;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.io.IOUtils;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides whether the cluster or the store's driver serves a call. The driver gets what is not mounted, what the job has
 * chosen and the cluster cannot honour, and reads during an outage. All locations are qualified.
 */
final class Router implements Closeable {
  private static final Logger LOG = LoggerFactory.getLogger(Router.class);
  /** S3A turns writes below such a directory into the pending uploads of its magic committer. */
  private static final Pattern MAGIC = Pattern.compile("/__magic(/|$|_job-)");

  final ClusterFileSystem cluster;
  final MountTable table;
  final Driver driver;
  private final DriverSettings.Scope scope;
  private final boolean hasFallback;
  private final AtomicBoolean hasWarned = new AtomicBoolean();

  interface On<A, T> {
    T call(A argument) throws IOException;
  }

  Router(URI store, Configuration configuration) throws IOException {
    cluster = new ClusterFileSystem(configuration);
    try {
      table = new MountTable(store, configuration, cluster);
      driver = new Driver(store, configuration, table);
      scope = driver.settings.scope();
    } catch (IOException | RuntimeException failure) {
      IOUtils.closeStream(cluster);
      throw failure;
    }
    hasFallback = configuration.getBoolean("rockpool.fs.fallback", false);
    if (scope != DriverSettings.Scope.NONE) {
      LOG.info("To honour its settings, {} serves {} on {}", driver.settings.className,
          scope == DriverSettings.Scope.ALL ? "all calls" : "writes", store);
    }
  }

  boolean needsDriverToRead(Path location) {
    return scope == DriverSettings.Scope.ALL || isMagic(location);
  }

  boolean needsDriverToWrite(Path location) {
    return scope != DriverSettings.Scope.NONE || isMagic(location);
  }

  private boolean isMagic(Path location) {
    return driver.settings.isS3a() && MAGIC.matcher(location.toUri().getPath()).find();
  }

  boolean isCached(Path location) throws IOException {
    return !needsDriverToRead(location) && table.mayShow(location);
  }

  /** A job must see its own files. A committer that listed its staging directory in the store would commit nothing. */
  boolean mayFallBack(Path location) {
    return hasFallback && cluster.writesThrough() && !ClusterWrites.isStaging(location);
  }

  <T> T read(Path location, On<Path, T> cached, On<FileSystem, T> direct) throws IOException {
    if (!isCached(location)) {
      return direct.call(driver.get());
    }
    Call<Optional<T>> inCluster = () -> {
      Path path = table.recent().resolve(location);
      return path == null ? Optional.empty() : Optional.of(cached.call(path));
    };
    Optional<T> found;
    try {
      found = mayFallBack(location) ? cluster.availability.unlessDown(inCluster) : Call.translated(inCluster);
    } catch (Availability.OutageException outage) {
      try {
        return direct.call(driver.get());
      } catch (FileNotFoundException missing) {
        throw missing;
      } catch (IOException | NoClassDefFoundError failure) {
        noteFailedFallback(location, failure);
        found = Call.translated(inCluster);
      }
    }
    return found.isPresent() ? found.get() : direct.call(driver.get());
  }

  /** A job without the driver or its keys still outlasts a restart of the cluster. */
  void noteFailedFallback(Path location, Throwable failure) {
    if (!hasWarned.getAndSet(true)) {
      LOG.warn("Waiting for the cluster, since the store's driver cannot serve {}: {}", location, failure.toString());
    }
  }

  /** Before the driver changes a location, the store gets what only the cluster has there. */
  void prepare(Mounts mounts, Path location) throws IOException {
    mounts.requireWritable(location);
    for (Path tree : treesShowing(mounts, location)) {
      cluster.persist(tree);
    }
  }

  /** Also syncs after a failure, which can leave a part of the change. */
  <T> T thenSync(Mounts mounts, Call<T> change, Path... locations) throws IOException {
    try (Closeable sync = () -> sync(mounts, locations)) {
      return Call.translated(change);
    }
  }

  void sync(Mounts mounts, Path... locations) throws IOException {
    for (Path location : locations) {
      for (Path tree : treesShowing(mounts, location)) {
        if (scope == DriverSettings.Scope.ALL) {
          syncOrWarn(tree);
        } else {
          cluster.sync(tree); // the job reads its own changes from the cluster
        }
      }
    }
  }

  /** A stored commit must not fail: the job's retry would duplicate its rows. */
  void syncCommitted(Mounts mounts, Path output) {
    treesShowing(mounts, output).forEach(this::syncOrWarn);
  }

  private void syncOrWarn(Path tree) {
    try {
      try {
        cluster.sync(tree);
      } catch (IOException failure) {
        if (scope != DriverSettings.Scope.ALL || tree.isRoot() || !isInvalidArgument(failure)) {
          throw failure;
        }
        // Without its key, S3 lists an SSE-C object, but refuses a HEAD.
        cluster.syncChildren(tree.getParent());
      }
    } catch (IOException failure) {
      LOG.warn("The cluster may not show the changes of {}: {}. Run: rockpool fs loadMetadata -R -F {}", tree, failure.toString(), tree);
    }
  }

  private static boolean isInvalidArgument(Throwable failure) {
    return failure != null && (failure instanceof InvalidArgumentException || isInvalidArgument(failure.getCause()));
  }

  private List<Path> treesShowing(Mounts mounts, Path location) {
    return isMagic(location) ? Collections.emptyList() : mounts.treesShowing(location);
  }

  @Override
  public void close() throws IOException {
    try (Driver closed = driver) {
      cluster.close();
    }
  }
}
