package rockpool.hadoop;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Runs calls on other threads, so that their callers can stop waiting. Alluxio's client retries for minutes, partly under
 * locks, and ignores some interrupts.
 */
final class Background {
  private static final ExecutorService THREADS = Executors.newCachedThreadPool(work -> {
    Thread thread = new Thread(work, "rockpool-call");
    thread.setDaemon(true);
    return thread;
  });

  private Background() {}

  static <T> Future<T> start(Call<T> call) {
    return THREADS.submit(call::run);
  }

  static boolean endsWithin(Future<?> call, long timeoutMs) throws InterruptedIOException {
    try {
      call.get(timeoutMs, TimeUnit.MILLISECONDS);
      return true;
    } catch (ExecutionException | TimeoutException failure) {
      return call.isDone();
    } catch (InterruptedException interrupt) {
      throw interrupted();
    }
  }

  static <T> T resultOf(Future<T> call) throws IOException {
    try {
      return call.get();
    } catch (InterruptedException interrupt) {
      throw interrupted();
    } catch (ExecutionException failure) {
      if (failure.getCause() instanceof Error) {
        throw (Error) failure.getCause();
      }
      throw Call.translate(failure.getCause());
    }
  }

  static void sleep(long durationMs) throws InterruptedIOException {
    try {
      Thread.sleep(durationMs);
    } catch (InterruptedException interrupt) {
      throw interrupted();
    }
  }

  private static InterruptedIOException interrupted() {
    Thread.currentThread().interrupt();
    return new InterruptedIOException("Interrupted while waiting for the cluster");
  }
}
