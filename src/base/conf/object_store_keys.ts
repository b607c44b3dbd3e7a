/**
 * Properties of under stores at Google, Azure, Alibaba Cloud (OSS), Tencent Cloud (COS) and Huawei
 * Cloud (OBS), and of web servers, with Alluxio's names.
 * @module
 */
import {
  BOOLEAN,
  integer,
  keySpec,
  LIST,
  MODE,
  POSITIVE_DURATION,
  STRING,
  unsetKeySpec,
} from "./key_spec.ts";

const GCS = "alluxio.underfs.gcs";
const OSS = "alluxio.underfs.oss";
const OAUTH = "fs.azure.account.oauth2";
const CONNECTIONS = integer({ min: 1, max: 10_000 });

export const ObjectStoreKeys = {
  gcsCredentialPath: unsetKeySpec("fs.gcs.credential.path", STRING, {
    scope: "SERVER",
    doc: "JSON file with Google credentials, such as the key of a service account; unset: the file in GOOGLE_APPLICATION_CREDENTIALS, else the HMAC key, else the identity of the VM or pod",
  }),
  gcsAccessKey: unsetKeySpec("fs.gcs.accessKeyId", STRING, {
    scope: "SERVER",
    doc: "Access id of an HMAC key for Google Cloud Storage, instead of a file of credentials",
  }),
  gcsSecretKey: unsetKeySpec("fs.gcs.secretAccessKey", STRING, {
    scope: "SERVER",
    doc: "Secret of the HMAC key in fs.gcs.accessKeyId",
  }),
  gcsVersion: keySpec(`${GCS}.version`, integer({ min: 1, max: 2 }), "2", {
    scope: "SERVER",
    doc: "When both are set: 1 uses the HMAC key, 2 the file of credentials",
  }),
  gcsDefaultMode: keySpec(`${GCS}.default.mode`, MODE, "0700", {
    scope: "SERVER",
    doc: "Mode of all files and directories of Google Cloud Storage, which keeps none",
  }),
  gcsEndpoint: keySpec("rockpool.underfs.gcs.endpoint", STRING, "https://storage.googleapis.com", {
    scope: "SERVER",
    doc: "URL of Google's XML API, for private endpoints",
  }),
  ossAccessKey: unsetKeySpec("fs.oss.accessKeyId", STRING, {
    scope: "SERVER",
    doc: "Access key for Alibaba Cloud OSS",
  }),
  ossSecretKey: unsetKeySpec("fs.oss.accessKeySecret", STRING, {
    scope: "SERVER",
    doc: "Secret of the access key for Alibaba Cloud OSS",
  }),
  ossEndpoint: unsetKeySpec("fs.oss.endpoint", STRING, {
    scope: "SERVER",
    doc: "Endpoint of the OSS bucket's region, such as oss-cn-hangzhou.aliyuncs.com; HTTPS unless it begins with http://",
  }),
  ossCname: keySpec("rockpool.underfs.oss.cname.enabled", BOOLEAN, "false", {
    scope: "SERVER",
    doc: "fs.oss.endpoint is a custom domain of the bucket, so requests do not name the bucket; its region is alluxio.underfs.s3.endpoint.region",
  }),
  ossDefaultMode: keySpec(`${OSS}.default.mode`, MODE, "0700", {
    scope: "SERVER",
    doc: "Mode of all files and directories of OSS, which keeps none",
  }),
  ossRetryMax: keySpec(`${OSS}.retry.max`, integer({ min: 0, max: 20 }), "3", {
    scope: "SERVER",
    doc: "How often a call to OSS that failed is made again",
  }),
  ossConnectionMax: keySpec(`${OSS}.connection.max`, CONNECTIONS, "1024", {
    scope: "SERVER",
    doc: "Connections of a process to an OSS bucket",
  }),
  ossSocketTimeout: keySpec(`${OSS}.socket.timeout`, POSITIVE_DURATION, "50sec", {
    scope: "SERVER",
    doc: "Idle timeout of requests to OSS",
  }),
  cosAccessKey: unsetKeySpec("fs.cos.access.key", STRING, {
    scope: "SERVER",
    doc: "SecretId for Tencent Cloud COS",
  }),
  cosSecretKey: unsetKeySpec("fs.cos.secret.key", STRING, {
    scope: "SERVER",
    doc: "SecretKey for Tencent Cloud COS",
  }),
  cosRegion: unsetKeySpec("fs.cos.region", STRING, {
    scope: "SERVER",
    doc: "Region of the COS bucket, such as ap-beijing",
  }),
  cosAppId: unsetKeySpec("fs.cos.app.id", STRING, {
    scope: "SERVER",
    doc: "APPID of the account, with which the names of its COS buckets end",
  }),
  cosConnectionMax: keySpec("fs.cos.connection.max", CONNECTIONS, "1024", {
    scope: "SERVER",
    doc: "Connections of a process to a COS bucket",
  }),
  cosSocketTimeout: keySpec("fs.cos.socket.timeout", POSITIVE_DURATION, "50sec", {
    scope: "SERVER",
    doc: "Idle timeout of requests to COS",
  }),
  cosEndpoint: unsetKeySpec("rockpool.underfs.cos.endpoint", STRING, {
    scope: "SERVER",
    doc: "URL of COS, for private endpoints; unset: https://cos.REGION.myqcloud.com",
  }),
  obsAccessKey: unsetKeySpec("fs.obs.accessKey", STRING, {
    scope: "SERVER",
    doc: "Access key for Huawei Cloud OBS",
  }),
  obsSecretKey: unsetKeySpec("fs.obs.secretKey", STRING, {
    scope: "SERVER",
    doc: "Secret key for Huawei Cloud OBS",
  }),
  obsEndpoint: keySpec("fs.obs.endpoint", STRING, "obs.myhwclouds.com", {
    scope: "SERVER",
    doc: "Endpoint of the OBS bucket's region, such as obs.cn-east-3.myhuaweicloud.com; HTTPS unless it begins with http://",
  }),
  azureEndpoint: unsetKeySpec("rockpool.underfs.azure.endpoint", STRING, {
    scope: "SERVER",
    doc: "URL of the Blob service of an Azure account, for private endpoints; unset: https://ACCOUNT.blob.core.windows.net",
  }),
  azureDfsEndpoint: unsetKeySpec("rockpool.underfs.azure.dfs.endpoint", STRING, {
    scope: "SERVER",
    doc: "URL of the Data Lake service, which renames directories of a hierarchical namespace; unset: that of the Blob service, with .dfs. for .blob.",
  }),
  azureClientEndpoint: unsetKeySpec(`${OAUTH}.client.endpoint`, STRING, {
    scope: "SERVER",
    doc: "Token URL of an Azure service principal: https://login.microsoftonline.com/TENANT/oauth2/token",
  }),
  azureClientId: unsetKeySpec(`${OAUTH}.client.id`, STRING, {
    scope: "SERVER",
    doc: "Client id of an Azure service principal, user-assigned managed identity or workload identity",
  }),
  azureClientSecret: unsetKeySpec(`${OAUTH}.client.secret`, STRING, {
    scope: "SERVER",
    doc: "Client secret of an Azure service principal",
  }),
  azureMsiEndpoint: unsetKeySpec(`${OAUTH}.msi.endpoint`, STRING, {
    scope: "SERVER",
    doc: "Token URL of an Azure managed identity; unset: that of the machine's metadata service",
  }),
  azureMsiTenant: unsetKeySpec(`${OAUTH}.msi.tenant`, STRING, {
    scope: "SERVER",
    doc: "Tenant of an Azure workload identity; unset: AZURE_TENANT_ID. A managed identity implies its tenant",
  }),
  webTimeout: keySpec("alluxio.underfs.web.connnection.timeout", POSITIVE_DURATION, "60s", {
    scope: "SERVER",
    doc: "Idle timeout of requests to a web server",
  }),
  webTitles: keySpec("alluxio.underfs.web.titles", LIST, "Index of,Directory listing for", {
    scope: "SERVER",
    doc: "Words in the titles of pages by which web servers list a directory",
  }),
};

/** The key of an Azure account, or a shared access signature, by host. */
export const AZURE_SECRET = /^fs\.azure\.(account\.key|sas\.[^.]+)\.[^.]+\.[a-z.]+$/;
