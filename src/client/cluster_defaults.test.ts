import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../base/common/errors.ts";
import { CommonKeys } from "../base/conf/common_keys.ts";
import { MODE } from "../base/conf/key_spec.ts";
import { ClusterDefaults, propertiesAt, typedDefaults } from "./cluster_defaults.ts";
import type { MasterClient } from "./master_client.ts";
import type { MasterDefaults } from "./master_options.ts";

const WRITE_TYPE = "alluxio.user.file.writetype.default";
const READ_TYPE = "alluxio.user.file.readtype.default";

const DEFAULTS: MasterDefaults = {
  cluster: new Map([
    [WRITE_TYPE, "THROUGH"],
    [READ_TYPE, "CACHE"],
  ]),
  byPath: new Map([
    [
      "/a",
      new Map([
        [WRITE_TYPE, "MUST_CACHE"],
        [READ_TYPE, "NO_CACHE"],
      ]),
    ],
    ["/a/b", new Map([[WRITE_TYPE, "CACHE_THROUGH"]])],
  ]),
};

test("S0-43 of each property the innermost path counts, then the cluster", async () => {
  const cases: readonly [string, string, string][] = [
    ["/", "THROUGH", "CACHE"],
    ["/ab", "THROUGH", "CACHE"],
    ["/a", "MUST_CACHE", "NO_CACHE"],
    ["/a/c/d", "MUST_CACHE", "NO_CACHE"],
    ["/a/b", "CACHE_THROUGH", "NO_CACHE"],
    ["/a/b/c", "CACHE_THROUGH", "NO_CACHE"],
    ["/a/bc", "MUST_CACHE", "NO_CACHE"],
  ];
  const defaults = new ClusterDefaults(asked([async () => DEFAULTS]).master);
  for (const [path, writeType, readType] of cases)
    assert.deepEqual(await defaults.at(path, null), { writeType, readType }, path);
  const root = { cluster: new Map(), byPath: new Map([["/", new Map([[WRITE_TYPE, "THROUGH"]])]]) };
  assert.equal(typedDefaults(propertiesAt(root, "/x/y")).writeType, "THROUGH");
});

test("values that cannot be read count as absent", () => {
  const typed = typedDefaults(
    new Map([
      [WRITE_TYPE, "QUICK"],
      [READ_TYPE, "no_cache"],
      ["alluxio.user.block.size.bytes.default", "0"],
      ["alluxio.security.authorization.permission.umask", "0077"],
      ["alluxio.user.file.replication.min", "many"],
      ["alluxio.user.file.replication.max", "-1"],
      ["alluxio.user.file.create.ttl", "1h"],
      ["alluxio.user.file.create.ttl.action", "burn"],
    ]),
  );
  assert.deepEqual(typed, {
    readType: "NO_CACHE",
    umask: 0o077,
    replicationMax: -1,
    ttlMs: 3_600_000,
  });
});

test("clients and the configuration read the same spellings of a umask, all as octal", () => {
  const read = (text: string) => [
    typedDefaults(new Map([[CommonKeys.umask.key, text]])).umask ?? null,
    MODE.parse(text),
  ];
  for (const text of ["27", "027", "0027"]) assert.deepEqual(read(text), [0o27, 0o27], text);
  for (const text of ["0", "000"]) assert.deepEqual(read(text), [0, 0], text);
  for (const text of ["", "028", "00027", "0o27", "-27", "u=rwx,g=rx,o="])
    assert.deepEqual(read(text), [null, null], text);
});

/** A master whose answers a test sets. */
function asked(answers: (() => Promise<MasterDefaults>)[]) {
  let count = 0;
  const client = {
    defaults: () => {
      const answer = answers[Math.min(count, answers.length - 1)];
      count += 1;
      return answer === undefined ? Promise.reject(new Error("no answer")) : answer();
    },
  };
  // Only this one method is called.
  return { master: client as unknown as MasterClient, count: () => count };
}

test("the masters are asked once, and again after a failure", async () => {
  const down = () => Promise.reject(new RockpoolError("UNAVAILABLE", "no leader"));
  const { master, count } = asked([down, () => Promise.resolve(DEFAULTS)]);
  const defaults = new ClusterDefaults(master);
  await assert.rejects(defaults.at("/a", null), /no leader/);
  const found = await Promise.all([defaults.at("/a", null), defaults.at("/", null)]);
  assert.deepEqual(
    found.map(({ writeType }) => writeType),
    ["MUST_CACHE", "THROUGH"],
  );
  assert.equal(count(), 2);
});

test("a caller who gives up is let go, and the others get the answer", async () => {
  let answer: (defaults: MasterDefaults) => void = () => {};
  const { master } = asked([
    () =>
      new Promise((resolve) => {
        answer = resolve;
      }),
  ]);
  const defaults = new ClusterDefaults(master);
  const giving = new AbortController();
  const [given, kept] = [defaults.at("/a", giving.signal), defaults.at("/a", null)];
  giving.abort(new Error("enough"));
  await assert.rejects(given, { status: "CANCELLED" });
  await assert.rejects(defaults.at("/a", giving.signal), { status: "CANCELLED" });
  answer(DEFAULTS);
  assert.equal((await kept).writeType, "MUST_CACHE");
});

test("reads get the last known defaults while new ones are fetched", async (t) => {
  const next = Promise.withResolvers<MasterDefaults>();
  const { master, count } = asked([async () => DEFAULTS, () => next.promise]);
  const defaults = new ClusterDefaults(master);
  await defaults.lastKnownAt("/a", null);
  const laterMs = performance.now() + 61_000;
  t.mock.method(performance, "now", () => laterMs);
  assert.equal((await defaults.lastKnownAt("/a", null)).readType, "NO_CACHE");
  assert.equal(count(), 2);
  next.resolve({ ...DEFAULTS, byPath: new Map() });
  assert.equal((await defaults.at("/a", null)).readType, "CACHE");
  assert.equal((await defaults.lastKnownAt("/a", null)).readType, "CACHE");
});
