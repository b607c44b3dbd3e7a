/**
 * Properties of the S3 API, which workers and the process `proxy` serve.
 * @module
 */
import { BOOLEAN, keySpec, LIST, LOCATION, oneOf, PORT, STRING, unsetKeySpec } from "./key_spec.ts";

export const S3Keys = {
  s3Port: unsetKeySpec("rockpool.s3.port", PORT, {
    scope: "WORKER",
    doc: "The port at which each worker serves the S3 API; unset: workers do not",
  }),
  s3BindHost: keySpec("rockpool.s3.bind.host", STRING, `\${alluxio.proxy.web.bind.host}`, {
    scope: "WORKER",
    doc: "The address that the workers' S3 port listens on",
  }),
  proxyPort: keySpec("alluxio.proxy.web.port", PORT, "39999", {
    scope: "ALL",
    doc: "The port at which the process `proxy` serves the S3 API",
  }),
  proxyBindHost: keySpec("alluxio.proxy.web.bind.host", STRING, "0.0.0.0", {
    scope: "ALL",
    doc: "The address that the port of the process `proxy` listens on",
  }),
  s3KeysPath: keySpec("rockpool.s3.keys.path", LOCATION, `\${alluxio.conf.dir}/s3-keys`, {
    scope: "ALL",
    doc: "The file of access keys, which `rockpool s3 key` writes; the same on all hosts that serve S3; read again when it changes",
  }),
  s3AnonymousUser: unsetKeySpec("rockpool.s3.anonymous.user", STRING, {
    scope: "ALL",
    doc: "With whose rights requests without a signature read; unset: they are refused",
  }),
  s3Domains: keySpec("rockpool.s3.domains", LIST, "", {
    scope: "ALL",
    doc: "Names of the service below which the name of a bucket may stand: with s3.example.com, photos.s3.example.com is bucket photos",
  }),
  s3MountedBuckets: keySpec("rockpool.s3.mounted.buckets.enabled", BOOLEAN, "false", {
    scope: "ALL",
    doc: "Serve mounted S3 buckets under their own names and keys, too; new buckets then cannot have those names",
  }),
  s3Region: unsetKeySpec("rockpool.s3.region", STRING, {
    scope: "ALL",
    doc: "The only region that clients may name; unset: any, and the service calls itself us-east-1",
  }),
  s3WriteType: keySpec(
    "alluxio.proxy.s3.writetype",
    oneOf(["MUST_CACHE", "CACHE_THROUGH", "THROUGH", "ASYNC_THROUGH"]),
    "CACHE_THROUGH",
    { scope: "ALL", doc: "Where the S3 API writes: see alluxio.user.file.writetype.default" },
  ),
  s3DeleteType: keySpec("alluxio.proxy.s3.deletetype", STRING, "ALLUXIO_AND_UFS", {
    scope: "ALL",
    doc: "The S3 API removes objects from the under store, too",
  }),
} as const;
