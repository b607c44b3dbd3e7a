package rockpool.hadoop;

import alluxio.hadoop.AlluxioFileStatus;
import java.io.IOException;
import org.apache.hadoop.fs.FileStatus;
import org.apache.hadoop.fs.Path;

/** The status of a mounted location. Unlike Alluxio's, it can be serialized. */
final class ClusterStatus extends FileStatus {
  private static final long serialVersionUID = 1;

  /** Has the locations of the blocks. Null in a deserialized copy. */
  final transient FileStatus inCluster;

  ClusterStatus(FileStatus inCluster, Path location) throws IOException {
    super(inCluster);
    setPath(location);
    this.inCluster = inCluster;
  }

  /** As in a bucket, a file appears when it is complete. Commits of Delta Lake depend on that. */
  static boolean isVisible(FileStatus inCluster) {
    return inCluster.isDirectory() || ((AlluxioFileStatus) inCluster).getUriStatus().isCompleted();
  }
}
