import alluxio.AlluxioURI;
import alluxio.client.file.FileInStream;
import alluxio.client.file.FileOutStream;
import alluxio.client.file.FileSystem;
import alluxio.grpc.CreateDirectoryPOptions;
import alluxio.grpc.CreateFilePOptions;
import alluxio.grpc.DeletePOptions;
import alluxio.grpc.OpenFilePOptions;
import alluxio.grpc.ReadPType;
import alluxio.grpc.WritePType;
import java.io.BufferedReader;
import java.io.PrintStream;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicReference;

/**
 * The load of the benches, the same for every server. Arguments: "metadata threads count" or
 * "io megabytes streams passes", then settings.
 *
 * <p>Prints tab-separated lines: "name begin" and "name end" around each measured part, which may come
 * in several pieces, and then "name value unit amount cpu": the speed, what the part did in all (calls,
 * or GB), and the CPU time that this JVM took for it, in milliseconds.
 */
final class Load {
  private interface Task {
    void run(int thread, int i) throws Exception;
  }

  /** A part of the load: its speeds, and what all its pieces took together. */
  private final class Part {
    private final String name;
    private final String unit;
    /** The unit of the speeds in that of the amount: 1, or megabytes of a GB. */
    private final double scale;
    private final List<Double> speeds = new ArrayList<>();
    private double amount;
    private double cpuMs;

    Part(String name, String unit, double scale) {
      this.name = name;
      this.unit = unit;
      this.scale = scale;
    }

    /** @param size what the tasks of all threads do together: calls, or GB */
    void run(int threads, int count, double size, boolean isWarmUp, Task task) throws Exception {
      if (isWarmUp) {
        parallel(threads, count, task);
        return;
      }
      output.println(name + "\tbegin");
      double before = cpuMs();
      double seconds = parallel(threads, count, task);
      cpuMs += cpuMs() - before;
      output.println(name + "\tend");
      amount += size;
      speeds.add(size * scale / seconds);
    }

    void report() {
      speeds.sort(null);
      output.println(String.join("\t", name, String.valueOf(Math.round(speeds.get(speeds.size() / 2))),
          unit, String.valueOf(amount), String.valueOf(cpuMs)));
    }
  }

  private static double cpuMs() {
    return ((com.sun.management.OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean())
        .getProcessCpuTime() / 1e6;
  }

  /** Calls that change nothing are quick, and a short run would measure the start of the JVM. */
  private static final int READS_PER_CHANGE = 5;

  private final String[] arguments;
  private final PrintStream output;
  private final FileSystem fileSystem;
  private final String base;

  Load(String[] arguments, PrintStream output) {
    this.arguments = arguments;
    this.output = output;
    int settingsFrom = arguments[0].equals("metadata") ? 3 : 4;
    this.fileSystem = Clients.open(arguments, settingsFrom);
    this.base = "/bench-" + Long.toHexString(System.nanoTime());
  }

  /** Runs one load for each line of arguments, and prints "done" after it. The caller warms up. */
  static void runEach(BufferedReader input, PrintStream output) throws Exception {
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      new Load(line.split("\t"), output).run(false);
      output.println("done");
    }
  }

  void run(boolean isCold) throws Exception {
    fileSystem.createDirectory(new AlluxioURI(base));
    int first = Integer.parseInt(arguments[1]);
    int second = Integer.parseInt(arguments[2]);
    if (arguments[0].equals("metadata")) {
      if (isCold) {
        metadata(first, second, true); // until both virtual machines have compiled what they run
      }
      metadata(first, second, false);
    } else {
      io(first, second, Integer.parseInt(arguments[3]));
    }
    fileSystem.delete(new AlluxioURI(base), DeletePOptions.newBuilder().setRecursive(true).build());
    fileSystem.close();
  }

  private void metadata(int threads, int count, boolean isWarmUp) throws Exception {
    String root = base + (isWarmUp ? "/warm" : "/hot");
    CreateDirectoryPOptions recursive = CreateDirectoryPOptions.newBuilder().setRecursive(true).build();
    CreateFilePOptions cached =
        CreateFilePOptions.newBuilder().setWriteType(WritePType.MUST_CACHE).setRecursive(true).build();
    for (int thread = 0; thread < threads; thread++) {
      fileSystem.createDirectory(new AlluxioURI(root + "/t" + thread), recursive);
    }
    for (int i = 0; i < 100; i++) {
      fileSystem.createFile(new AlluxioURI(root + "/listed/f" + i), cached).close();
    }
    report("create", isWarmUp, threads, count,
        (t, i) -> fileSystem.createFile(new AlluxioURI(root + "/t" + t + "/f" + i), cached).close());
    report("getStatus", isWarmUp, threads, READS_PER_CHANGE * count,
        (t, i) -> fileSystem.getStatus(new AlluxioURI(root + "/t" + t + "/f" + i % count)));
    report("list100", isWarmUp, threads, count,
        (t, i) -> fileSystem.listStatus(new AlluxioURI(root + "/listed")));
    report("mkdir", isWarmUp, threads, count,
        (t, i) -> fileSystem.createDirectory(new AlluxioURI(root + "/t" + t + "/d" + i)));
    report("rename", isWarmUp, threads, count,
        (t, i) -> fileSystem.rename(
            new AlluxioURI(root + "/t" + t + "/f" + i), new AlluxioURI(root + "/t" + t + "/g" + i)));
    report("delete", isWarmUp, threads, count,
        (t, i) -> fileSystem.delete(new AlluxioURI(root + "/t" + t + "/g" + i)));
  }

  private void report(String name, boolean isWarmUp, int threads, int count, Task task) throws Exception {
    Part part = new Part(name, "ops/s", 1);
    part.run(threads, count, threads * (double) count, isWarmUp, task);
    if (!isWarmUp) {
      part.report();
    }
  }

  private static double parallel(int threads, int count, Task task) throws Exception {
    CountDownLatch done = new CountDownLatch(threads);
    AtomicReference<Exception> failure = new AtomicReference<>();
    long start = System.nanoTime();
    for (int t = 0; t < threads; t++) {
      final int thread = t;
      new Thread(() -> {
        try {
          for (int i = 0; i < count; i++) {
            task.run(thread, i);
          }
        } catch (Exception thrown) {
          failure.set(thrown);
        } finally {
          done.countDown();
        }
      }).start();
    }
    done.await();
    if (failure.get() != null) {
      throw failure.get();
    }
    return (System.nanoTime() - start) / 1e9;
  }

  private void io(int megabytes, int streams, int passes) throws Exception {
    byte[] pattern = new byte[1 << 20];
    new Random(1).nextBytes(pattern);
    Part write = new Part("write", "MB/s", 1000);
    Part read = new Part("read", "MB/s", 1000);
    Part positioned4 = new Part("pread4k", "ops/s", 1);
    Part positioned64 = new Part("pread64k", "ops/s", 1);
    CreateFilePOptions cached =
        CreateFilePOptions.newBuilder().setWriteType(WritePType.MUST_CACHE).setRecursive(true).build();
    double gigabytes = streams * megabytes * 1.048576 / 1000;
    for (int pass = 0; pass < passes; pass++) {
      final String prefix = base + "/io" + pass + "-";
      boolean isWarmUp = pass == 0 && passes > 1;
      write.run(streams, 1, gigabytes, isWarmUp, (t, i) -> {
        try (FileOutStream out = fileSystem.createFile(new AlluxioURI(prefix + t), cached)) {
          for (int k = 0; k < megabytes; k++) {
            out.write(pattern);
          }
        }
      });
      read.run(streams, 1, gigabytes, isWarmUp,
          (t, i) -> readAll(prefix + t, megabytes, pattern));
      positioned(positioned4, prefix, streams, megabytes, 4096, isWarmUp, pattern);
      positioned(positioned64, prefix, streams, megabytes, 65536, isWarmUp, pattern);
      for (int t = 0; t < streams; t++) {
        fileSystem.delete(new AlluxioURI(prefix + t));
      }
    }
    write.report();
    read.report();
    positioned4.report();
    positioned64.report();
  }

  private void readAll(String path, int megabytes, byte[] pattern) throws Exception {
    byte[] buffer = new byte[1 << 20];
    OpenFilePOptions options = OpenFilePOptions.newBuilder().setReadType(ReadPType.NO_CACHE).build();
    try (FileInStream in = fileSystem.openFile(new AlluxioURI(path), options)) {
      for (int k = 0; k < megabytes; k++) {
        int have = 0;
        while (have < buffer.length) {
          int n = in.read(buffer, have, buffer.length - have);
          if (n < 0) {
            throw new IllegalStateException("short file " + path);
          }
          have += n;
        }
        if (!Arrays.equals(buffer, pattern)) {
          throw new IllegalStateException("wrong bytes in " + path);
        }
      }
    }
  }

  private void positioned(Part part, String prefix, int streams, int megabytes, int size, boolean isWarmUp,
      byte[] pattern) throws Exception {
    int count = 500;
    part.run(streams, 1, streams * (double) count, isWarmUp, (t, i) -> {
      byte[] buffer = new byte[size];
      Random random = new Random(t);
      try (FileInStream in = fileSystem.openFile(new AlluxioURI(prefix + t))) {
        for (int k = 0; k < count; k++) {
          long position = (long) (random.nextDouble() * (megabytes * 1048576L - size));
          int have = 0;
          while (have < size) {
            have += in.positionedRead(position + have, buffer, have, size - have);
          }
          if (buffer[0] != pattern[(int) (position & 0xfffff)]) {
            throw new IllegalStateException("wrong byte at " + position);
          }
        }
      }
    });
  }
}
