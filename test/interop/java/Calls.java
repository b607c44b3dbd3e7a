import alluxio.AlluxioURI;
import alluxio.client.file.FileInStream;
import alluxio.client.file.FileOutStream;
import alluxio.client.file.FileSystem;
import alluxio.exception.status.AbortedException;
import alluxio.grpc.CreateFilePOptions;
import alluxio.grpc.SetAttributePOptions;
import alluxio.grpc.WritePType;
import java.io.BufferedReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Base64;

/**
 * Makes one call for each line of tab-separated fields. Answers with 0 and the bytes that it has
 * read, or with 1 and the exception, both in Base64. Arguments: settings.
 */
final class Calls {
  private final FileSystem fileSystem;
  private final BufferedReader input;
  private final PrintStream output;

  Calls(String[] settings, BufferedReader input, PrintStream output) {
    this.fileSystem = Clients.open(settings, 0);
    this.input = input;
    this.output = output;
  }

  void run() throws Exception {
    Base64.Encoder base64 = Base64.getEncoder();
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      try {
        output.println("0\t" + base64.encodeToString(call(line.split("\t", -1))));
      } catch (Exception failure) {
        String text = failure + " " + failure.getCause();
        output.println("1\t\t" + base64.encodeToString(text.getBytes(StandardCharsets.UTF_8)));
      }
    }
  }

  private byte[] call(String[] fields) throws Exception {
    AlluxioURI path = new AlluxioURI(fields[1]);
    switch (fields[0]) {
      case "read":
        try (FileInStream stream = fileSystem.openFile(path)) {
          return stream.readAllBytes();
        }
      case "write":
        write(path, fields);
        break;
      case "writeByDefault":
        try (FileOutStream stream = fileSystem.createFile(path)) {
          stream.write(Base64.getDecoder().decode(fields[2]));
        }
        break;
      case "setPersisted":
        fileSystem.setAttribute(path, SetAttributePOptions.newBuilder().setPersisted(true).build());
        break;
      case "rename":
        fileSystem.rename(path, new AlluxioURI(fields[2]));
        break;
      case "delete":
        fileSystem.delete(path);
        break;
      default:
        throw new AssertionError("no call " + fields[0]);
    }
    return new byte[0];
  }

  /** Fields after the path: write type, overwrite, pause after the first half, cancel, bytes. */
  private void write(AlluxioURI path, String[] fields) throws Exception {
    CreateFilePOptions options = CreateFilePOptions.newBuilder().setRecursive(true)
        .setWriteType(WritePType.valueOf(fields[2]))
        .setOverwrite(Boolean.parseBoolean(fields[3])).build();
    byte[] bytes = Base64.getDecoder().decode(fields[6]);
    int half = bytes.length / 2;
    FileOutStream stream = fileSystem.createFile(path, options);
    try {
      stream.write(bytes, 0, half);
      Thread.sleep(Long.parseLong(fields[4]));
      if (Boolean.parseBoolean(fields[5])) {
        throw new AbortedException("the writer gives up");
      }
      stream.write(bytes, half, bytes.length - half);
    } catch (Exception failure) {
      stream.cancel();
      throw failure;
    }
    stream.close();
  }
}
