import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfiguration } from "../../base/conf/load.ts";
import { FakeS3 } from "../s3/s3_fixture.ts";
import { checkStore } from "./store_diagnosis.ts";

test("checkStore() says in one line which setting is wrong", async (t) => {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  const definitions = ["s3a.accessKeyId=key", "s3a.secretKey=topsecret"];
  const loaded = loadConfiguration({
    kind: "master",
    definitions,
    variables: {},
    home: "/nowhere",
  });
  const check = (endpoint = s3.options.endpoint) =>
    checkStore(loaded.configuration, {
      uri: "s3://bucket/data",
      properties: new Map([["alluxio.underfs.s3.endpoint", endpoint]]),
      isReadOnly: false,
    });
  assert.match((await check()).notes.join(), /^"s3:\/\/bucket\/data" is empty/);
  const secure = s3.options.endpoint.replace("http", "https");
  await assert.rejects(check(secure), { message: /^Wrong endpoint: .* try http:\/\/$/ });
  for (const [status, code, verdict] of [
    [403, "InvalidAccessKeyId", "Wrong access key"],
    [403, "SignatureDoesNotMatch", "Wrong secret key"],
    [403, "AccessDenied", "No permission"],
    [404, "NoSuchBucket", "Wrong bucket"],
    [400, "AuthorizationHeaderMalformed", "Wrong region"],
    [404, "", "Wrong endpoint"],
  ] as const) {
    s3.gate = () => ({ status, code });
    await assert.rejects(check(), { message: new RegExp(`^${verdict}: .*$`), remedy: "" });
  }
});
