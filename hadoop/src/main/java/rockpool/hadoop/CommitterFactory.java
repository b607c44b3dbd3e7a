package rockpool.hadoop;

import java.io.IOException;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.mapreduce.TaskAttemptContext;
import org.apache.hadoop.mapreduce.lib.output.PathOutputCommitter;
import org.apache.hadoop.mapreduce.lib.output.PathOutputCommitterFactory;
import org.apache.hadoop.mapreduce.task.TaskAttemptContextImpl;

/**
 * Creates the committer that a job would have without Rockpool. S3A's own committers refuse any other file system, so they
 * get the driver. Name this class in mapreduce.outputcommitter.factory.class, or in the key for a scheme.
 */
public class CommitterFactory extends PathOutputCommitterFactory {
  private static final String S3A_PACKAGE = "org.apache.hadoop.fs.s3a.";
  private static final String S3A_FACTORY = S3A_PACKAGE + "commit.S3ACommitterFactory";

  @Override
  public PathOutputCommitter createOutputCommitter(Path output, TaskAttemptContext context) throws IOException {
    TaskAttemptContext copy = new TaskAttemptContextImpl(new Configuration(context.getConfiguration()), context.getTaskAttemptID());
    Configuration job = copy.getConfiguration();
    String factory = restoreFactory(job, output == null ? null : output.toUri().getScheme());
    String chosen = factory.equals(NAMED_COMMITTER_FACTORY) ? job.getTrimmed(NAMED_COMMITTER_CLASS, "") : factory;
    FileSystem files = output != null && chosen.startsWith(S3A_PACKAGE) ? output.getFileSystem(context.getConfiguration()) : null;
    if (!(files instanceof CachedFileSystem)) {
      return getCommitterFactory(output, job).createOutputCommitter(output, context);
    }
    Router router = ((CachedFileSystem) files).router();
    if (factory.equals(S3A_FACTORY) && job.getTrimmed("fs.s3a.committer.name", router.driver.settings.option("committer.name")).matches("file|")) {
      return createFileOutputCommitter(output, context);
    }
    Path location = files.makeQualified(output);
    router.table.forChange(location).requireWritable(location);
    return new SyncingCommitter(router, location, context, router.driver.exposedTo(job, () -> createCommitter(output, copy)));
  }

  /** Takes this class out of a configuration. Returns the factory that then applies; empty for Hadoop's default. */
  private static String restoreFactory(Configuration job, String scheme) {
    String general = restore(job, COMMITTER_FACTORY_CLASS, "");
    String usual = "s3a".equals(scheme) ? S3A_FACTORY : "";
    return general.isEmpty() ? restore(job, String.format(COMMITTER_FACTORY_SCHEME_PATTERN, scheme), usual) : general;
  }

  private static String restore(Configuration job, String key, String usual) {
    if (job.getTrimmed(key, "").equals(CommitterFactory.class.getName())) {
      String original = DriverSettings.original(job, key);
      job.set(key, original.isEmpty() ? usual : original);
    }
    return job.getTrimmed(key, "");
  }
}
