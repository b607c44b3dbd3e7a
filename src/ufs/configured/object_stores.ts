/**
 * Settings of buckets at Google, Alibaba Cloud, Tencent Cloud and Huawei Cloud.
 * @module
 */
import { unreachable } from "../../base/common/invariant.ts";
import type { KeySpec } from "../../base/conf/key_spec.ts";
import { ObjectStoreKeys as Keys } from "../../base/conf/object_store_keys.ts";
import { UfsKeys } from "../../base/conf/ufs_keys.ts";
import { type GoogleCredentials, googleSigner } from "../google/google_signer.ts";
import { COS, googleDialect, OBS, OSS } from "../s3/s3_dialect.ts";
import type { S3UfsOptions } from "../s3/s3_ufs.ts";
import { StoreError } from "../store_error.ts";

/** Reads a property: the mount's own, or that of the configuration. */
export type Settings = <T>(spec: KeySpec<T>) => T;
export type ObjectStoreKind = "gs" | "oss" | "cos" | "obs";

/** A host without a scheme is spoken to by HTTPS. */
const urlOf = (endpoint: string) =>
  /^https?:\/\//i.test(endpoint) ? endpoint : `https://${endpoint}`;

/** @throws StoreError that is passing: another master's site file may have the property */
function required(get: Settings, store: string, spec: KeySpec<string | null>): string {
  const value = get(spec);
  if (value !== null && value !== "") return value;
  throw new StoreError(
    "INVALID_ARGUMENT",
    `${spec.key} is not set, and ${store} needs it`,
    `Set ${spec.key}: ${spec.doc}`,
    true,
  );
}

/** @throws StoreError INVALID_ARGUMENT when a property is missing */
export function objectStoreOptions(
  kind: ObjectStoreKind,
  bucket: string,
  get: Settings,
): S3UfsOptions {
  const uri = `${kind}://${bucket}`;
  const need = (spec: KeySpec<string | null>) => required(get, uri, spec);
  switch (kind) {
    case "gs":
      return googleOptions(bucket, uri, get);
    case "oss": {
      const credentials = {
        accessKeyId: need(Keys.ossAccessKey),
        secretAccessKey: need(Keys.ossSecretKey),
      };
      const named = need(Keys.ossEndpoint);
      // Alibaba Cloud serves S3's protocol at names of their own.
      const endpoint = urlOf(
        named.replace(/^(https?:\/\/)?(oss-[^.]+\.aliyuncs\.com)/i, "$1s3.$2"),
      );
      return {
        ...{ bucket, endpoint, credentials, dialect: OSS },
        region:
          /\boss-([a-z0-9-]+?)(-internal)?\.aliyuncs/i.exec(named)?.[1] ??
          get(UfsKeys.s3EndpointRegion) ??
          "us-east-1",
        isBucketEndpoint: get(Keys.ossCname),
        mode: get(Keys.ossDefaultMode),
        attemptsMax: get(Keys.ossRetryMax) + 1,
        socketsMax: get(Keys.ossConnectionMax),
        silenceMaxMs: get(Keys.ossSocketTimeout),
      };
    }
    case "cos": {
      const credentials = {
        accessKeyId: need(Keys.cosAccessKey),
        secretAccessKey: need(Keys.cosSecretKey),
      };
      const region = need(Keys.cosRegion);
      const appId = need(Keys.cosAppId);
      return {
        ...{ credentials, region, dialect: COS },
        bucket: bucket.endsWith(`-${appId}`) ? bucket : `${bucket}-${appId}`,
        endpoint: urlOf(get(Keys.cosEndpoint) ?? `cos.${region}.myqcloud.com`),
        socketsMax: get(Keys.cosConnectionMax),
        silenceMaxMs: get(Keys.cosSocketTimeout),
      };
    }
    case "obs": {
      const credentials = {
        accessKeyId: need(Keys.obsAccessKey),
        secretAccessKey: need(Keys.obsSecretKey),
      };
      const endpoint = urlOf(get(Keys.obsEndpoint));
      const region = /\bobs\.([a-z0-9-]+)\.my/i.exec(endpoint)?.[1] ?? "us-east-1";
      return { bucket, endpoint, credentials, region, dialect: OBS };
    }
    default:
      return unreachable(kind);
  }
}

function googleOptions(bucket: string, uri: string, get: Settings): S3UfsOptions {
  const login = googleCredentials(uri, get);
  // The SDK wants some key, also when requests are signed by a token.
  const { accessKeyId, secret } = login.kind === "hmac" ? login : { accessKeyId: "-", secret: "-" };
  return {
    bucket,
    endpoint: urlOf(get(Keys.gcsEndpoint)),
    region: "auto",
    isPathStyle: true,
    credentials: { accessKeyId, secretAccessKey: secret },
    dialect: googleDialect(googleSigner(login)),
    mode: get(Keys.gcsDefaultMode),
    // Google copies objects of any size, and cannot copy them in parts.
    copyPartBytes: Number.POSITIVE_INFINITY,
  };
}

function googleCredentials(uri: string, get: Settings): GoogleCredentials {
  const path = get(Keys.gcsCredentialPath) ?? process.env["GOOGLE_APPLICATION_CREDENTIALS"] ?? null;
  const hasKey = get(Keys.gcsAccessKey) !== null || get(Keys.gcsSecretKey) !== null;
  if (path !== null && !(hasKey && get(Keys.gcsVersion) === 1)) return { kind: "file", path };
  if (!hasKey) return { kind: "default" };
  return {
    kind: "hmac",
    accessKeyId: required(get, uri, Keys.gcsAccessKey),
    secret: required(get, uri, Keys.gcsSecretKey),
  };
}
