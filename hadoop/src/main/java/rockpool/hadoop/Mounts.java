package rockpool.hadoop;

import alluxio.wire.MountPointInfo;
import java.io.IOException;
import java.net.URI;
import java.net.URLDecoder;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.security.AccessControlException;

/** Where a cluster shows the paths of one store, such as a bucket. Paths are compared with a slash at their end. */
final class Mounts {
  private static final Pattern LOCATION = Pattern.compile("([^:/]+)://([^/]*)(.*)", Pattern.DOTALL);
  private static final String ENDPOINT = "alluxio.underfs.s3.endpoint";

  /** The mount points of all stores. */
  private final Map<String, MountPointInfo> points = new HashMap<>();
  /** The mount point of each mounted directory of this store. */
  private final Map<String, String> pointByDirectory = new HashMap<>();
  private final List<String> endpoints = new ArrayList<>();

  Mounts(URI store, Map<String, MountPointInfo> table) {
    String name = storeName(store.getScheme(), store.getAuthority());
    table.forEach((point, mount) -> {
      points.put(slashed(point), mount);
      Matcher location = LOCATION.matcher(mount.getUfsUri());
      if (location.matches() && storeName(location.group(1), location.group(2)).equals(name)) {
        pointByDirectory.put(slashed(location.group(3)), slashed(point));
        Optional.ofNullable(mount.getProperties().get(ENDPOINT)).ifPresent(endpoints::add);
      }
    });
  }

  /** Parses entries of the form URI or URI;ENDPOINT, each percent-encoded. The result tells only whether a location is mounted. */
  static Mounts listed(URI store, String[] entries) throws IOException {
    Map<String, MountPointInfo> table = new HashMap<>();
    for (String entry : entries) {
      String[] parts = entry.split(";", 2);
      if (!LOCATION.matcher(parts[0]).matches()) {
        throw new IOException("rockpool.fs.mounts has \"" + entry + "\", which is no URI. Take its value from: rockpool client setup");
      }
      table.put("/" + table.size(), new MountPointInfo()
          .setUfsUri(URLDecoder.decode(parts[0], "UTF-8"))
          .setProperties(parts.length == 1 ? Collections.emptyMap() : Collections.singletonMap(ENDPOINT, URLDecoder.decode(parts[1], "UTF-8"))));
    }
    return new Mounts(store, table);
  }

  /** A bucket of the same name on another server holds other data. The endpoint "" is Amazon's. */
  void requireServer(String endpoint) throws IOException {
    for (String mounted : endpoints) {
      if (!serverOf(mounted).equals(serverOf(endpoint))) {
        throw new IOException("This bucket is mounted from " + mounted + ", but S3A's endpoint is \"" + endpoint
            + "\". Correct fs.s3a.endpoint, or set rockpool.fs.endpoint.check=false if both are one server");
      }
    }
  }

  private static String serverOf(String endpoint) {
    String server = endpoint.toLowerCase(Locale.ROOT).replaceAll("^https?://|(:80|:443)?/*$", "");
    return server.endsWith(".amazonaws.com") ? "" : server.replaceFirst("^localhost(?=:|$)", "127.0.0.1");
  }

  /** The cluster's path for a location. Null if no mount shows it, or Alluxio's client would misread its name. */
  Path resolve(Path location) {
    String inStore = slashed(location);
    for (Map.Entry<String, String> mount : pointByDirectory.entrySet()) {
      if (inStore.startsWith(mount.getKey())) {
        String path = mount.getValue() + inStore.substring(mount.getKey().length());
        if (!path.contains("?") && !path.contains("\\") && pointOf(path).equals(mount.getValue())) {
          return new Path(path);
        }
      }
    }
    return null;
  }

  /** Resolves a location, or else the nearest directory above it that can be. Null outside the mounts. */
  Path nearest(Path location) {
    Path path = resolve(location);
    return path != null || location.getParent() == null ? path : nearest(location.getParent());
  }

  /** The trees of the cluster in which a change at or below a location shows. */
  List<Path> treesShowing(Path location) {
    Path nearest = nearest(location);
    if (nearest != null) {
      return Collections.singletonList(nearest);
    }
    List<Path> found = new ArrayList<>();
    pointByDirectory.forEach((directory, point) -> {
      if (directory.startsWith(slashed(location))) {
        found.add(new Path(point));
      }
    });
    return found;
  }

  /** For changes by the store's driver, which knows nothing of read-only mounts. */
  void requireWritable(Path location) throws AccessControlException {
    for (Path tree : treesShowing(location)) {
      if (points.get(pointOf(slashed(tree))).getReadOnly()) {
        throw new AccessControlException("Cannot change " + location + ": " + tree + " is mounted read-only");
      }
    }
  }

  boolean isMountPoint(Path path) {
    return points.containsKey(slashed(path));
  }

  boolean isSameMount(Path one, Path other) {
    return pointOf(slashed(one)).equals(pointOf(slashed(other)));
  }

  private String pointOf(String path) {
    return points.keySet().stream().filter(path::startsWith).reduce("/", (one, other) -> one.length() > other.length() ? one : other);
  }

  /** Equal for schemes and hosts that differ only in how the same store is spoken to. */
  private static String storeName(String scheme, String authority) {
    String name = (scheme + "://" + authority).toLowerCase(Locale.ROOT);
    return name.replaceFirst("^s3[an]:", "s3:").replaceFirst("^(?:wasb|abfs)s?(://[^.]*)\\.(?:dfs|blob)\\.", "wasb$1.blob.");
  }

  private static String slashed(Path path) {
    return slashed(path.toUri().getPath());
  }

  private static String slashed(String path) {
    return path.endsWith("/") ? path : path + "/";
  }
}
