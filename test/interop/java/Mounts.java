import alluxio.AlluxioURI;
import alluxio.client.file.FileInStream;
import alluxio.client.file.FileOutStream;
import alluxio.client.file.FileSystem;
import alluxio.client.file.URIStatus;
import alluxio.grpc.CreateFilePOptions;
import alluxio.grpc.MountPOptions;
import alluxio.grpc.WritePType;
import alluxio.wire.MountPointInfo;
import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.StringJoiner;
import java.util.TreeMap;

/**
 * Calls of Alluxio's client about mounts, and reads and writes below them. Arguments: settings. A line for each call, its
 * fields parted by tabs: "mount /m /folder readonly k=v", "read /m/f". Answers with "ok ..." or "failed Exception: message".
 */
final class Mounts {
  private final FileSystem fileSystem;
  private final BufferedReader input;
  private final PrintStream output;

  Mounts(String[] settings, BufferedReader input, PrintStream output) {
    this.fileSystem = Clients.open(settings, 0);
    this.input = input;
    this.output = output;
  }

  void run() throws Exception {
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      String answer;
      try {
        answer = "ok\t" + call(line.split("\t"));
      } catch (Exception failure) {
        answer = "failed\t" + failure;
      }
      output.println(answer.replace('\n', ' '));
    }
    fileSystem.close();
  }

  private String call(String[] fields) throws Exception {
    AlluxioURI path = new AlluxioURI(fields.length > 1 ? fields[1] : "/");
    switch (fields[0]) {
      case "mount":
        fileSystem.mount(path, new AlluxioURI(fields[2]), options(fields, 3));
        return "";
      case "updateMount":
        fileSystem.updateMount(path, options(fields, 2));
        return "";
      case "unmount":
        fileSystem.unmount(path);
        return "";
      case "table":
        return table();
      case "status":
        URIStatus status = fileSystem.getStatus(path);
        return status.getUfsPath() + " " + (status.isMountPoint() ? "is a mount point" : "is inside");
      case "hosts":
        return String.join(" ", fileSystem.getStatus(path).getFileBlockInfos().get(0).getUfsLocations());
      case "list":
        StringJoiner names = new StringJoiner(" ");
        fileSystem.listStatus(path).stream().map(URIStatus::getName).sorted().forEach(names::add);
        return names.toString();
      case "rename":
        fileSystem.rename(path, new AlluxioURI(fields[2]));
        return "";
      case "write":
        write(path, WritePType.valueOf(fields[2]), fields[3]);
        return "";
      case "read":
        return read(path);
      default:
        throw new IllegalArgumentException("no call " + fields[0]);
    }
  }

  private static MountPOptions options(String[] fields, int from) {
    List<String> words = Arrays.asList(fields).subList(from, fields.length);
    MountPOptions.Builder options = MountPOptions.newBuilder()
        .setReadOnly(words.contains("readonly"))
        .setShared(words.contains("shared"))
        .setRemount(words.contains("remount"));
    for (String word : words) {
      int equals = word.indexOf('=');
      if (equals > 0) {
        options.putProperties(word.substring(0, equals), word.substring(equals + 1));
      }
    }
    return options.build();
  }

  private String table() throws Exception {
    StringJoiner mounts = new StringJoiner("; ");
    new TreeMap<>(fileSystem.getMountTable()).forEach((path, info) -> mounts.add(path + " " + describe(info)));
    return mounts.toString();
  }

  private static String describe(MountPointInfo info) {
    return info.getUfsUri() + " " + info.getUfsType() + (info.getReadOnly() ? " readonly" : "")
        + (info.getShared() ? " shared" : "") + " " + new TreeMap<>(info.getProperties());
  }

  private void write(AlluxioURI path, WritePType type, String text) throws Exception {
    CreateFilePOptions options = CreateFilePOptions.newBuilder().setWriteType(type).setRecursive(true).build();
    try (FileOutStream stream = fileSystem.createFile(path, options)) {
      stream.write(text.getBytes(StandardCharsets.UTF_8));
    }
  }

  private String read(AlluxioURI path) throws Exception {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    try (FileInStream stream = fileSystem.openFile(path)) {
      byte[] buffer = new byte[4096];
      for (int count = stream.read(buffer); count >= 0; count = stream.read(buffer)) {
        bytes.write(buffer, 0, count);
      }
    }
    return bytes.toString("UTF-8");
  }
}
