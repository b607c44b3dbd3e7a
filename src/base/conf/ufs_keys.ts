/**
 * Properties of under stores in S3 and compatible stores. Those of HDFS are in common_keys.ts.
 * @module
 */
import { CommonKeys } from "./common_keys.ts";
import {
  BOOLEAN,
  DATASIZE,
  integer,
  keySpec,
  LOCATION,
  MODE,
  oneOf,
  PORT,
  POSITIVE_DURATION,
  STRING,
  unsetKeySpec,
} from "./key_spec.ts";
import { AZURE_SECRET, ObjectStoreKeys } from "./object_store_keys.ts";

const S3 = "alluxio.underfs.s3";

export const UfsKeys = {
  masterPrincipal: unsetKeySpec("alluxio.master.principal", STRING, {
    scope: "MASTER",
    doc: "Kerberos principal by which masters log in to HDFS; _HOST stands for the name of the host",
  }),
  masterKeytab: unsetKeySpec("alluxio.master.keytab.file", LOCATION, {
    scope: "MASTER",
    doc: "File with the key of alluxio.master.principal",
  }),
  workerPrincipal: unsetKeySpec("alluxio.worker.principal", STRING, {
    scope: "WORKER",
    doc: "Kerberos principal by which workers log in to HDFS; _HOST stands for the name of the host",
  }),
  workerKeytab: unsetKeySpec("alluxio.worker.keytab.file", LOCATION, {
    scope: "WORKER",
    doc: "File with the key of alluxio.worker.principal",
  }),
  hdfsCaPath: unsetKeySpec("rockpool.underfs.hdfs.ca.path", LOCATION, {
    scope: "SERVER",
    doc: "File in PEM with the CA of name and data nodes that serve HTTPS; unset: those that the system trusts",
  }),
  krb5Conf: unsetKeySpec("alluxio.hadoop.security.krb5.conf", STRING, {
    scope: "SERVER",
    doc: "Configuration of Kerberos; unset: /etc/krb5.conf",
  }),
  s3AccessKey: unsetKeySpec("s3a.accessKeyId", STRING, {
    scope: "SERVER",
    doc: "Access key for S3; unset, with the secret key: the AWS chain (environment, files, the machine's role)",
    aliases: ["aws.accessKeyId"],
  }),
  s3SecretKey: unsetKeySpec("s3a.secretKey", STRING, {
    scope: "SERVER",
    doc: "Secret key for S3",
    aliases: ["aws.secretKey"],
  }),
  s3Anonymous: keySpec("rockpool.underfs.s3.anonymous.enabled", BOOLEAN, "false", {
    scope: "SERVER",
    doc: "Send requests without a signature, for public buckets",
  }),
  s3ProxyHost: unsetKeySpec(`${S3}.proxy.host`, STRING, {
    scope: "SERVER",
    doc: "HTTP proxy for requests to S3; unset: by HTTPS_PROXY, HTTP_PROXY and NO_PROXY",
  }),
  s3ProxyPort: unsetKeySpec(`${S3}.proxy.port`, PORT, {
    scope: "SERVER",
    doc: "Port of the HTTP proxy; unset: 80",
  }),
  objectOwner: unsetKeySpec("rockpool.underfs.object.owner", STRING, {
    scope: "SERVER",
    doc: "Owner of the files and directories that are loaded from an object store; unset: the user of the master's process",
  }),
  sharedReading: keySpec("rockpool.underfs.shared.reading.enabled", BOOLEAN, "false", {
    scope: "SERVER",
    doc: "Only as an option of a mount: other users may enter it, and change nothing that is loaded from it. They may read all files of a bucket, and those of other stores that their modes allow",
  }),
  s3Endpoint: unsetKeySpec(`${S3}.endpoint`, STRING, {
    scope: "SERVER",
    doc: "URL of a store that speaks S3's protocol; unset: Amazon's",
  }),
  s3EndpointRegion: unsetKeySpec(`${S3}.endpoint.region`, STRING, {
    scope: "SERVER",
    doc: "Region that requests are signed for; unset: alluxio.underfs.s3.region, else by the endpoint's name or the environment. A store that names another one is believed",
  }),
  s3Region: unsetKeySpec(`${S3}.region`, STRING, {
    scope: "SERVER",
    doc: "Region of the bucket, when alluxio.underfs.s3.endpoint.region is unset",
  }),
  s3DisableDnsBuckets: keySpec(`${S3}.disable.dns.buckets`, BOOLEAN, "false", {
    scope: "SERVER",
    doc: "Name the bucket in the path (endpoint/bucket/key), not in the host name (bucket.endpoint/key)",
  }),
  s3SecureHttp: keySpec(`${S3}.secure.http.enabled`, BOOLEAN, "false", {
    scope: "SERVER",
    doc: "Speak HTTPS to an endpoint that names no scheme, as is always done with server-side encryption, and without an endpoint",
  }),
  s3Encryption: keySpec(`${S3}.server.side.encryption.enabled`, BOOLEAN, "false", {
    scope: "SERVER",
    doc: "Ask the store to encrypt what is written (SSE-S3)",
  }),
  s3KmsKey: unsetKeySpec("rockpool.underfs.s3.kms.key.id", STRING, {
    scope: "SERVER",
    doc: "Id, ARN or alias of the KMS key with which the store encrypts what is written (SSE-KMS); Amazon's own is alias/aws/s3",
  }),
  s3RequesterPays: keySpec("rockpool.underfs.s3.requester.pays.enabled", BOOLEAN, "false", {
    scope: "SERVER",
    doc: "Accept the charges for requests and downloads in a Requester Pays bucket",
  }),
  s3FlatListing: keySpec("rockpool.underfs.s3.flat.listing.enabled", BOOLEAN, "true", {
    scope: "MASTER",
    doc: "List many directories by one request during tree walks; turn it off for gateways whose empty folders have no key",
  }),
  uploadMemory: keySpec("rockpool.underfs.object.upload.memory", DATASIZE, "128MB", {
    scope: "SERVER",
    doc: "Memory of a process for parts that are sent to object stores in parallel, beside one part for each file that is being written. Unless set: a fifth of `rockpool.data.memory`",
  }),
  s3DefaultMode: keySpec(`${S3}.default.mode`, MODE, "0700", {
    scope: "SERVER",
    doc: "Mode of all files and directories of S3, which keeps none",
  }),
  s3BulkDelete: keySpec(`${S3}.bulk.delete.enabled`, BOOLEAN, "true", {
    scope: "SERVER",
    doc: "Remove up to 1000 objects in one call",
  }),
  s3DirectorySuffix: keySpec(`${S3}.directory.suffix`, oneOf(["/", "_$folder$"]), "/", {
    scope: "SERVER",
    doc: "Ends the key of the empty object that marks a directory",
  }),
  probesConditions: keySpec("rockpool.underfs.object.conditions.probe.enabled", BOOLEAN, "true", {
    scope: "SERVER",
    doc: "Skip the checks before a change where a bucket proves to enforce its condition",
  }),
  s3MaxErrorRetry: unsetKeySpec(`${S3}.max.error.retry`, integer({ min: 0, max: 20 }), {
    scope: "SERVER",
    doc: "How often a call that failed is made again; unset: 3 times. Unless it is 0, throttled calls are repeated for 12 s",
  }),
  s3ThreadsMax: keySpec(`${S3}.threads.max`, integer({ min: 1, max: 1000 }), "40", {
    scope: "SERVER",
    doc: "Requests that a process sends to a bucket at once. A worker sends as many again for ranges, and for parts. The leader makes a third as many changes there at once, at least 16 and at most 256",
  }),
  s3SocketTimeout: keySpec(`${S3}.socket.timeout`, POSITIVE_DURATION, "50sec", {
    scope: "SERVER",
    doc: "Idle timeout of requests to S3",
  }),
};

/** Prefixes for options of a single under store: that of the root, and that of the journal. */
export const ROOT_OPTION = "alluxio.master.mount.table.root.option.";
export const JOURNAL_OPTION = "alluxio.master.journal.ufs.option.";

const STORE_KEYS: ReadonlySet<string> = new Set(
  [
    ...Object.values(UfsKeys).filter((spec) => spec !== UfsKeys.uploadMemory),
    ...Object.values(ObjectStoreKeys),
    CommonKeys.hdfsConfiguration,
    CommonKeys.hdfsUser,
  ].map(({ key }) => key),
);

const isOfStore = (name: string) => STORE_KEYS.has(name) || AZURE_SECRET.test(name);

/** True when the name is an option of a single under store. */
export function isStoreOption(name: string): boolean {
  return [ROOT_OPTION, JOURNAL_OPTION].some(
    (prefix) => name.startsWith(prefix) && isOfStore(name.slice(prefix.length)),
  );
}
