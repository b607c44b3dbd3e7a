import java.io.File;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.flink.api.common.state.ListState;
import org.apache.flink.api.common.state.ListStateDescriptor;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.api.common.state.CheckpointListener;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.functions.source.legacy.SourceFunction;

/**
 * 0, 1, 2, … without a pause, until it has been interrupted so many times. For each interruption it waits for a checkpoint, makes a file `reached-N`, goes
 * on until somebody has made `go-on-N` and another checkpoint has been written since; then it fails, and has to begin again from that one.
 */
@SuppressWarnings("deprecation") // the newer interface takes several classes to say the same
final class InterruptedNumbers implements SourceFunction<Long>, CheckpointedFunction, CheckpointListener {
  private static final AtomicInteger STARTS = new AtomicInteger();
  /** So that a slow machine is not buried in numbers. */
  private static final int PACE_MS = 1;

  private final String folder;
  private final int interruptions;
  private transient ListState<Long> saved;
  private transient long next;
  private transient volatile long checkpointsBegun;
  private transient volatile long newestComplete;
  private transient volatile boolean isCancelled;

  InterruptedNumbers(String folder, int interruptions) {
    this.folder = folder;
    this.interruptions = interruptions;
  }

  static int starts() {
    return STARTS.get();
  }

  @Override
  public void run(SourceContext<Long> context) throws Exception {
    int interruption = STARTS.getAndIncrement();
    if (interruption == interruptions) {
      emitUntilCheckpoint(context);
      return;
    }
    emitUntilCheckpoint(context);
    new File(folder, "reached-" + interruption).createNewFile();
    while (!isCancelled && !new File(folder, "go-on-" + interruption).exists()) emit(context);
    emitUntilCheckpoint(context);
    if (!isCancelled) throw new IllegalStateException("Failing on purpose, to begin again from a checkpoint");
  }

  /** Until one that begins from now on is complete. */
  private void emitUntilCheckpoint(SourceContext<Long> context) throws Exception {
    long newest = checkpointsBegun;
    while (!isCancelled && newestComplete <= newest) emit(context);
  }

  private void emit(SourceContext<Long> context) throws Exception {
    synchronized (context.getCheckpointLock()) {
      context.collect(next++);
    }
    Thread.sleep(PACE_MS);
  }

  @Override
  public void cancel() {
    isCancelled = true;
  }

  @Override
  public void snapshotState(FunctionSnapshotContext context) throws Exception {
    checkpointsBegun = context.getCheckpointId();
    saved.clear();
    saved.add(next);
  }

  @Override
  public void initializeState(FunctionInitializationContext context) throws Exception {
    saved = context.getOperatorStateStore().getListState(new ListStateDescriptor<>("next", Long.class));
    for (Long number : saved.get()) next = number;
  }

  @Override
  public void notifyCheckpointComplete(long checkpoint) {
    newestComplete = checkpoint;
  }
}
