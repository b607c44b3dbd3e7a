package rockpool.hadoop;

import java.io.IOException;
import java.net.URI;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.hadoop.conf.Configuration;

/** What a job has chosen in the settings of a store's driver, and which calls only the driver can therefore serve. */
final class DriverSettings {
  enum Scope { NONE, WRITES, ALL }

  private static final String S3A = "org.apache.hadoop.fs.s3a.S3AFileSystem";
  private static final Pattern NEEDS_KEY_TO_READ = Pattern.compile("SSE[-_]C|CSE.*", Pattern.CASE_INSENSITIVE);
  /** Options that shape new objects, each after "fs.SCHEME.". */
  private static final String[] OF_WRITES = {
    "acl.default", "create.storage.class", "create.checksum.algorithm", "object.content.encoding", // S3A, OSS, OBS
    "enableServerSideEncryption", "canned.acl", // EMRFS
  };
  private static final String[] OF_ENCRYPTION = {
    "encryption.algorithm", "server-side-encryption-algorithm", "server-side-encryption-type",
  };
  private static final String AZURE_KEYS = "^fs\\.azure\\.(client-provided-encryption-key|encryption\\.)";
  private static final String PROVIDERS = "hadoop.security.credential.provider.path";

  private final URI store;
  private final Configuration configuration;
  private final boolean isS3a;
  final String className;

  DriverSettings(URI store, Configuration configuration) {
    this.store = store;
    this.configuration = configuration;
    String original = original(configuration, "fs." + store.getScheme() + ".impl");
    className = original.isEmpty() ? usualClassName() : original;
    isS3a = store.getScheme().equals("s3a") || className.equals(S3A) || store.getScheme().equals("s3") && extendsS3a();
  }

  private boolean extendsS3a() {
    Class<?> type = configuration.getClassByNameOrNull(className);
    while (type != null && !type.getName().equals(S3A)) {
      type = type.getSuperclass();
    }
    return type != null;
  }

  /** The class that a key would name without Rockpool: that in rockpool.KEY, or in the site's files. Empty if none. */
  static String original(Configuration configuration, String key) {
    String named = configuration.getTrimmed("rockpool." + key, "");
    String value = named.isEmpty() ? new Configuration().getTrimmed(key, "") : named;
    return value.startsWith("rockpool.hadoop.") ? "" : value;
  }

  private String usualClassName() {
    return configuration.getTrimmed("rockpool.fs." + store.getScheme() + ".default.impl", "");
  }

  boolean isS3a() {
    return isS3a;
  }

  /** A bucket's own keys come first. */
  private List<String> keysOf(String option) {
    String prefix = isS3a() ? "fs.s3a." : "fs." + store.getScheme() + ".";
    String ofBucket = prefix + "bucket." + store.getAuthority() + ".";
    return Arrays.asList(ofBucket + option, ofBucket + prefix + option, prefix + option);
  }

  String option(String name) {
    return keysOf(name).stream().map(configuration::getTrimmed).filter(value -> value != null).findFirst().orElse("");
  }

  Scope scope() throws IOException {
    // What a vendor's own driver does to new objects is unknown.
    boolean shapesWrites = !usualClassName().isEmpty() && !usualClassName().equals(className);
    for (String name : OF_ENCRYPTION) {
      String algorithm = secret(name);
      if (NEEDS_KEY_TO_READ.matcher(algorithm).matches()) {
        return Scope.ALL;
      }
      shapesWrites |= isChosen(algorithm);
    }
    shapesWrites |= Stream.of(OF_WRITES).map(this::option).anyMatch(DriverSettings::isChosen);
    return hasOwnKey() ? Scope.ALL : shapesWrites ? Scope.WRITES : Scope.NONE;
  }

  private boolean hasOwnKey() throws IOException {
    if (store.getScheme().equals("s3") && !isS3a()) {
      Configuration emr = new Configuration(configuration);
      emr.addResource("emrfs-site.xml");
      return emr.getBoolean("fs.s3.cse.enabled", false);
    }
    return store.getScheme().equals("gs") && isChosen(secret("encryption.key"))
        || store.getScheme().startsWith("abfs") && !configuration.getValByRegex(AZURE_KEYS).isEmpty();
  }

  /** An option that can also be in a credential provider. Those in this kind of store would need this file system. */
  private String secret(String name) throws IOException {
    String providers = option("security.credential.provider.path") + "," + configuration.get(PROVIDERS, "");
    Configuration secrets = new Configuration(configuration);
    secrets.set(PROVIDERS, Stream.of(providers.trim().split("\\s*,\\s*"))
        .filter(provider -> !provider.isEmpty() && !provider.contains("://" + store.getScheme() + "@"))
        .collect(Collectors.joining(",")));
    for (String key : keysOf(name)) {
      char[] value = secrets.getPassword(key);
      if (value != null && value.length > 0) {
        return new String(value).trim();
      }
    }
    return "";
  }

  private static boolean isChosen(String value) {
    return !value.isEmpty() && !value.equalsIgnoreCase("false") && !value.equalsIgnoreCase("none");
  }
}
