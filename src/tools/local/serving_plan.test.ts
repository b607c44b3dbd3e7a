import assert from "node:assert/strict";
import { test } from "node:test";
import {
  directoryNameOf,
  keptOptions,
  mountCommand,
  mountOptions,
  planServing,
} from "./serving_plan.ts";

const PLACE = { cwd: "/home/ann", clusterDir: "/home/ann/data", variables: {} };

test("planServing() takes the endpoint from the option, else from the AWS variables", () => {
  const place = { ...PLACE, variables: { AWS_ENDPOINT_URL: "http://variable" } };
  const endpointOf = (store: string, endpoint?: string) =>
    planServing({ store, endpoint }, place)?.store?.properties.get("alluxio.underfs.s3.endpoint");
  assert.equal(endpointOf("s3://b", "http://option"), "http://option");
  assert.equal(endpointOf("s3://b"), "http://variable");
  assert.equal(endpointOf("photos"), undefined);
});

test("planServing() refuses options that cannot work together", () => {
  for (const [given, message] of [
    [{ store: "" }, /needs a value/],
    [{ readonly: true }, /--readonly needs --store/],
    [{ store: "s3://b", endpoint: "localhost:9000" }, /Wrong endpoint/],
    [{ store: "photos", endpoint: "http://h" }, /is for stores at s3/],
    [{ store: "s3://b", refresh: "soon" }, /--refresh takes a time/],
    [{ store: "." }, /overlaps the cluster's own folder/],
    [{ store: "photos", mount: "photos/view" }, /overlaps the store/],
  ] as const)
    assert.throws(() => planServing(given, PLACE), message);
});

test("directoryNameOf() gives the name of a bucket", () => {
  const uris = ["s3://lake", "s3://lake/sales/", "/srv/My Photos_2", "s3://lake/v1", "/srv/照片"];
  assert.deepEqual(uris.map(directoryNameOf), [
    "lake",
    "sales",
    "my-photos-2",
    "store-v1",
    "store",
  ]);
});

test("serving a store again takes no protection from its mount", () => {
  const store = { uri: "s3://lake", properties: new Map(), isReadOnly: false };
  const moved = { ...store, properties: new Map([["endpoint", "new"]]) };
  const known = {
    path: "/lake",
    ufsUri: store.uri,
    isReadOnly: true,
    isShared: true,
    properties: {},
  };
  const withKey = { ...known, properties: { "s3a.secretKey": "******" } };
  assert.equal(mountOptions(store, withKey), null);
  assert.throws(() => mountOptions(moved, withKey), /would lose its options s3a.secretKey/);
  assert.deepEqual(mountOptions(moved, known), [
    "--option",
    "endpoint=new",
    "--readonly",
    "--shared",
  ]);
});

test("the mount keeps the store's options of one start for later ones, but no keys", () => {
  const MODE = "alluxio.underfs.s3.default.mode";
  const storeWith = (...definitions: string[]) =>
    planServing({ store: "s3://lake" }, { ...PLACE, definitions })?.store ?? assert.fail();
  const others = ["s3a.secretKey=k", "alluxio.underfs.s3.proxy.host=a:b@h", "alluxio.debug=true"];
  const first = storeWith(`${MODE}=0755`, ...others);
  assert.deepEqual(mountOptions(first), ["--option", `${MODE}=0755`]);
  const mount = { path: "/lake", ufsUri: "s3://lake", isReadOnly: false, isShared: false };
  const known = { ...mount, properties: { [MODE]: "0755" } };
  assert.equal(mountOptions(storeWith(), known), null);
  assert.deepEqual(keptOptions(storeWith(), known), [`${MODE}=0755`]);
  assert.deepEqual(keptOptions(first, known), []);
  assert.deepEqual(mountOptions(storeWith(`${MODE}=0700`), known), ["--option", `${MODE}=0700`]);
  assert.equal(mountOptions(first, { ...mount, properties: { "s3a.secretKey": "******" } }), null);
});

test("--shared loads a served store anew, and later starts keep it", () => {
  const SHARED = "rockpool.underfs.shared.reading.enabled";
  const storeWith = (given: { shared?: boolean; readonly?: boolean }) =>
    planServing({ store: "/srv/lake", ...given }, PLACE)?.store ?? assert.fail();
  const mount = { path: "/lake", ufsUri: "/srv/lake", isReadOnly: false, isShared: false };
  const option = ["--option", `${SHARED}=true`];
  assert.deepEqual(
    mountCommand(storeWith({ shared: true }), "/lake", { ...mount, properties: {} }),
    ["mount", "--remount", ...option, "/lake", "/srv/lake"],
  );
  const shared = { ...mount, properties: { [SHARED]: "true" } };
  assert.equal(mountCommand(storeWith({ shared: true }), "/lake", shared), null);
  assert.deepEqual(mountCommand(storeWith({ readonly: true }), "/lake", shared), [
    ...["updateMount", ...option, "--readonly", "/lake"],
  ]);
  assert.throws(() => planServing({ shared: true }, PLACE), /--shared needs --store/);
});
