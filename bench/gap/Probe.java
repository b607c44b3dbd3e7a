import alluxio.AlluxioURI;
import alluxio.client.file.FileSystem;
import alluxio.grpc.CreateFilePOptions;
import java.io.BufferedReader;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;

/** Alluxio's client, set up by -D options. Answers each line "write PATH" or "read PATH" with "ok" or an error. */
public final class Probe {
  public static void main(String[] arguments) throws Exception {
    org.apache.log4j.Logger.getRootLogger().setLevel(org.apache.log4j.Level.OFF);
    FileSystem files = FileSystem.Factory.create();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      String[] words = line.split(" ");
      try {
        call(files, words[0], new AlluxioURI(words[1]));
        System.out.println("ok");
      } catch (Exception failure) {
        System.out.println(String.valueOf(failure).replace('\n', ' '));
      }
    }
    System.exit(0);
  }

  private static void call(FileSystem files, String verb, AlluxioURI path) throws Exception {
    if (verb.equals("read")) {
      try (InputStream in = files.openFile(path)) {
        in.readAllBytes();
      }
    } else {
      try (OutputStream out = files.createFile(path, CreateFilePOptions.newBuilder().setRecursive(true).build())) {
        out.write(new byte[1000]);
      }
    }
  }
}
