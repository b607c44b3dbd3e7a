import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfiguration } from "../../base/conf/load.ts";
import { underStoreOptions } from "./under_stores.ts";

const HOST = "s3.eu-west-1.amazonaws.com";

function s3With(...more: readonly string[]) {
  const definitions = [`alluxio.underfs.s3.endpoint=${HOST}`, ...more];
  const loaded = loadConfiguration({
    kind: "master",
    definitions,
    variables: {},
    home: "/nowhere",
  });
  return underStoreOptions(loaded.configuration).s3;
}

test("an endpoint without a scheme gets HTTPS when objects are encrypted", () => {
  assert.equal(s3With()?.endpoint, `http://${HOST}`);
  for (const setting of [
    "alluxio.underfs.s3.server.side.encryption.enabled=true",
    "rockpool.underfs.s3.kms.key.id=alias/k",
  ])
    assert.equal(s3With(setting)?.endpoint, `https://${HOST}`);
});

test("the region comes from the name of the endpoint, unless one is set", () => {
  assert.equal(s3With()?.region, "eu-west-1");
  assert.equal(s3With("alluxio.underfs.s3.region=other")?.region, "other");
});
