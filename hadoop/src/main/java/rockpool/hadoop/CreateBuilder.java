package rockpool.hadoop;

import java.io.IOException;
import java.util.Map;
import org.apache.hadoop.fs.CreateFlag;
import org.apache.hadoop.fs.FSDataOutputStream;
import org.apache.hadoop.fs.FSDataOutputStreamBuilder;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;

/** Hadoop's builder for new files. Only the driver knows its options, such as headers and conditions. */
final class CreateBuilder extends FSDataOutputStreamBuilder<FSDataOutputStream, CreateBuilder> {
  private final CachedFileSystem files;

  CreateBuilder(CachedFileSystem files, Path location) {
    super(files, location);
    this.files = files;
  }

  @Override
  public CreateBuilder getThisBuilder() {
    return this;
  }

  @Override
  public FSDataOutputStream build() throws IOException {
    if (getOptions().size() > 0) {
      return files.writeWithDriver(getPath(), this::buildWith);
    }
    return isRecursive()
        ? files.create(getPath(), getPermission(), getFlags(), getBufferSize(), getReplication(), getBlockSize(), getProgress())
        : files.createNonRecursive(getPath(), getPermission(), getFlags(), getBufferSize(), getReplication(), getBlockSize(), getProgress());
  }

  private FSDataOutputStream buildWith(FileSystem driver) throws IOException {
    FSDataOutputStreamBuilder<?, ?> builder = driver.createFile(getPath());
    builder.overwrite(getFlags().contains(CreateFlag.OVERWRITE)).permission(getPermission()).bufferSize(getBufferSize());
    if (isRecursive()) {
      builder.recursive();
    }
    if (getProgress() != null) {
      builder.progress(getProgress());
    }
    for (Map.Entry<String, String> option : getOptions()) {
      if (getMandatoryKeys().contains(option.getKey())) {
        builder.must(option.getKey(), option.getValue());
      } else {
        builder.opt(option.getKey(), option.getValue());
      }
    }
    return builder.build();
  }
}
