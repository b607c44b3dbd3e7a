import alluxio.AlluxioURI;
import alluxio.client.file.FileInStream;
import alluxio.client.file.FileSystem;
import alluxio.grpc.ListStatusPOptions;
import alluxio.grpc.OpenFilePOptions;
import alluxio.grpc.ReadPType;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.zip.CRC32;

/**
 * Reads with Alluxio's unmodified client. Answers each line "WORK PATH COUNT" with a number: the sum
 * of the CRC-32 of each file's bytes that were read, or the number of listed files or located blocks.
 */
public class ColdReads {
  static final int MIB = 1 << 20;
  static final int FOOTER = 64 << 10;
  static final ExecutorService POOL = Executors.newFixedThreadPool(8);
  static final ThreadLocal<byte[]> BUFFER = ThreadLocal.withInitial(() -> new byte[MIB]);
  static FileSystem files;

  interface Task {
    long run(int number) throws Exception;
  }

  public static void main(String[] args) throws Exception {
    files = FileSystem.Factory.create();
    BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
    try {
      for (String line; (line = lines.readLine()) != null; ) {
        String[] words = line.split(" ");
        System.out.println(run(words[0], words[1], Integer.parseInt(words[2])));
      }
    } catch (Exception error) {
      error.printStackTrace();
    }
    System.exit(0);
  }

  static long run(String work, String path, int count) throws Exception {
    return switch (work) {
      case "same" -> sum(count, number -> whole(path + "/0"));
      case "each" -> sum(count, number -> whole(path + "/" + number));
      case "uncached" -> whole(path + "/0", OpenFilePOptions.newBuilder().setReadType(ReadPType.NO_CACHE).build());
      case "located" -> files.getStatus(new AlluxioURI(path + "/0")).getFileBlockInfos()
          .stream().filter(block -> !block.getBlockInfo().getLocations().isEmpty()).count();
      case "footers" -> sum(count, number -> parts(path + "/" + number, true));
      case "seeks" -> sum(count, number -> parts(path + "/" + number, false));
      case "list" -> files
          .listStatus(new AlluxioURI(path), ListStatusPOptions.newBuilder().setRecursive(true).build())
          .stream().filter(status -> !status.isFolder()).count();
      default -> throw new IllegalArgumentException(work);
    };
  }

  static long sum(int count, Task task) throws Exception {
    List<Future<Long>> results = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      int number = i;
      results.add(POOL.submit(() -> task.run(number)));
    }
    long sum = 0;
    for (Future<Long> result : results) sum += result.get();
    return sum;
  }

  static long whole(String path) throws Exception {
    return whole(path, OpenFilePOptions.getDefaultInstance());
  }

  static long whole(String path, OpenFilePOptions options) throws Exception {
    CRC32 crc = new CRC32();
    byte[] buffer = BUFFER.get();
    try (FileInStream in = files.openFile(new AlluxioURI(path), options)) {
      for (int got; (got = in.read(buffer)) > 0; ) crc.update(buffer, 0, got);
    }
    return crc.getValue();
  }

  /** The footer, and one MiB at a third of the file. */
  static long parts(String path, boolean isPositioned) throws Exception {
    CRC32 crc = new CRC32();
    byte[] buffer = BUFFER.get();
    try (FileInStream in = files.openFile(new AlluxioURI(path))) {
      long length = in.remaining();
      for (long[] part : new long[][] {{length - FOOTER, FOOTER}, {length / 3, MIB}}) {
        int wanted = (int) part[1];
        if (!isPositioned) in.seek(part[0]);
        int got = isPositioned ? in.positionedRead(part[0], buffer, 0, wanted) : in.readNBytes(buffer, 0, wanted);
        crc.update(buffer, 0, got);
      }
    }
    return crc.getValue();
  }
}
