package rockpool.hadoop;

import java.io.IOException;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.StreamCapabilities;
import org.apache.hadoop.mapreduce.JobContext;
import org.apache.hadoop.mapreduce.JobStatus;
import org.apache.hadoop.mapreduce.TaskAttemptContext;
import org.apache.hadoop.mapreduce.lib.output.PathOutputCommitter;

/** A committer that works on the store's driver. When the job ends, the cluster syncs its output. */
final class SyncingCommitter extends PathOutputCommitter implements StreamCapabilities {
  private final Router router;
  private final Path output;
  private final PathOutputCommitter committer;

  SyncingCommitter(Router router, Path output, TaskAttemptContext context, PathOutputCommitter committer) throws IOException {
    super(output, context);
    this.router = router;
    this.output = output;
    this.committer = committer;
  }

  private interface Step {
    void run() throws IOException;
  }

  private Void run(JobContext context, Step step) throws IOException {
    return router.driver.exposedTo(context.getConfiguration(), () -> {
      step.run();
      return null;
    });
  }

  @Override
  public void setupJob(JobContext job) throws IOException {
    router.prepare(router.table.forChange(output), output);
    run(job, () -> committer.setupJob(job));
  }

  @Override
  public void commitJob(JobContext job) throws IOException {
    Mounts mounts = router.table.forChange(output);
    router.prepare(mounts, output);
    try {
      run(job, () -> committer.commitJob(job));
    } finally {
      router.syncCommitted(mounts, output);
    }
  }

  @Override
  public void abortJob(JobContext job, JobStatus.State state) throws IOException {
    run(job, () -> committer.abortJob(job, state));
    router.sync(router.table.forChange(output), output);
  }

  @Override
  public boolean hasCapability(String capability) {
    return committer instanceof StreamCapabilities && ((StreamCapabilities) committer).hasCapability(capability);
  }

  @Override
  public Path getOutputPath() {
    return committer.getOutputPath();
  }

  @Override
  public Path getWorkPath() throws IOException {
    return committer.getWorkPath();
  }

  @Override
  public void setupTask(TaskAttemptContext task) throws IOException {
    run(task, () -> committer.setupTask(task));
  }

  @Override
  public boolean needsTaskCommit(TaskAttemptContext task) throws IOException {
    return router.driver.exposedTo(task.getConfiguration(), () -> committer.needsTaskCommit(task));
  }

  @Override
  public void commitTask(TaskAttemptContext task) throws IOException {
    run(task, () -> committer.commitTask(task));
  }

  @Override
  public void abortTask(TaskAttemptContext task) throws IOException {
    run(task, () -> committer.abortTask(task));
  }

  @Override
  public void recoverTask(TaskAttemptContext task) throws IOException {
    run(task, () -> committer.recoverTask(task));
  }

  @Override
  public boolean isRecoverySupported(JobContext job) throws IOException {
    return committer.isRecoverySupported(job);
  }

  @Override
  public boolean isCommitJobRepeatable(JobContext job) throws IOException {
    return committer.isCommitJobRepeatable(job);
  }
}
