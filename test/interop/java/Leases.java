import alluxio.AlluxioURI;
import alluxio.client.file.FileOutStream;
import alluxio.client.file.FileSystem;
import alluxio.grpc.CreateFilePOptions;
import alluxio.grpc.WritePType;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.Map;

/** Answers lines "open NAME PATH TYPE LENGTH" and "close NAME". A stream repeats its name. */
public class Leases {
  public static void main(String[] args) throws Exception {
    FileSystem files = FileSystem.Factory.create();
    Map<String, FileOutStream> streams = new HashMap<>();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      String[] words = line.split(" ");
      try {
        if (words[0].equals("close")) {
          streams.remove(words[1]).close();
        } else {
          CreateFilePOptions options =
              CreateFilePOptions.newBuilder()
                  .setWriteType(WritePType.valueOf(words[3]))
                  .setBlockSizeBytes(1 << 20)
                  .setRecursive(true)
                  .setOverwrite(true)
                  .build();
          FileOutStream out = files.createFile(new AlluxioURI(words[2]), options);
          streams.put(words[1], out);
          out.write(words[1].repeat(Integer.parseInt(words[4])).getBytes());
        }
        System.out.println("ok");
      } catch (Exception error) {
        System.out.println(error.toString().replace('\n', ' '));
      }
    }
    System.exit(0);
  }
}
