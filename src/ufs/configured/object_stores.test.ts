import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfiguration } from "../../base/conf/load.ts";
import { objectStoreOptions } from "./object_stores.ts";
import { locate, UnderStores } from "./under_stores.ts";

const configure = (...definitions: readonly string[]) =>
  loadConfiguration({ kind: "master", definitions, variables: {}, home: "/nowhere" }).configuration;

test("objectStoreOptions() reads a site file of Alluxio's", () => {
  const configuration = configure(
    ...["fs.oss.accessKeyId=A", "fs.oss.accessKeySecret=B"],
    "fs.oss.endpoint=oss-cn-hangzhou-internal.aliyuncs.com",
    ...["fs.cos.access.key=C", "fs.cos.secret.key=D"],
    ...["fs.cos.region=ap-beijing", "fs.cos.app.id=125"],
    ...["fs.obs.accessKey=E", "fs.obs.secretKey=F"],
    "fs.obs.endpoint=http://obs.cn-east-3.myhuaweicloud.com",
    ...["fs.gcs.accessKeyId=G", "fs.gcs.secretAccessKey=H", "alluxio.underfs.gcs.version=1"],
    "fs.gcs.credential.path=/not/read",
  );
  const read = (kind: "gs" | "oss" | "cos" | "obs") => {
    const options = objectStoreOptions(kind, "b", (spec) => configuration.get(spec));
    const { bucket, endpoint, region, credentials } = options;
    return [bucket, endpoint, region, credentials?.accessKeyId, credentials?.secretAccessKey];
  };
  assert.deepEqual(read("oss"), [
    ...["b", "https://s3.oss-cn-hangzhou-internal.aliyuncs.com", "cn-hangzhou", "A", "B"],
  ]);
  assert.deepEqual(read("cos"), [
    ...["b-125", "https://cos.ap-beijing.myqcloud.com", "ap-beijing", "C", "D"],
  ]);
  assert.deepEqual(read("obs"), [
    ...["b", "http://obs.cn-east-3.myhuaweicloud.com", "cn-east-3", "E", "F"],
  ]);
  assert.deepEqual(read("gs"), ["b", "https://storage.googleapis.com", "auto", "G", "H"]);
});

test("a bucket whose properties are missing is refused with their names", () => {
  const stores = UnderStores.of(configure());
  for (const [uri, message] of [
    ["oss://b/x", /^fs\.oss\.accessKeyId is not set, and oss:\/\/b needs it$/],
    ["cos://b/x", /^fs\.cos\.access\.key is not set/],
    ["obs://b/x", /^fs\.obs\.accessKey is not set/],
    ["wasb://box@pond/x", /^There are no credentials for the Azure account pond/],
  ] as const)
    assert.throws(() => stores.at(uri), { status: "INVALID_ARGUMENT", isPassing: true, message });
  const options = new Map([
    ["fs.obs.accessKey", "A"],
    ["fs.obs.secretKey", "B"],
  ]);
  assert.equal(stores.at("obs://b/x", options).type, "obs");
  const key = new Map([["fs.azure.account.key.pond", "QQ=="]]);
  for (const type of ["wasb", "abfs"])
    for (const scheme of [type, `${type}s`])
      assert.equal(stores.at(`${scheme}://box@pond/x`, key).type, type);
  assert.throws(() => locate("kodo://b/x"), { remedy: /hdfs:\/\/.* gs:\/\/, oss:\/\// });
});
