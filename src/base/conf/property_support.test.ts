import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { isRockpoolError } from "../common/errors.ts";
import { ACCEPTED_NAMES } from "./accepted_names.ts";
import { createConfiguration } from "./configuration.ts";
import { isKnownName } from "./keys.ts";
import { isMountReadOnly } from "./mount_keys.ts";
import {
  namesWithoutEffect,
  refusals,
  requireSafe,
  supportOf,
  UNTYPED_PROPERTIES,
  whyIgnored,
  withoutEffectLines,
} from "./property_support.ts";

function site(properties: Readonly<Record<string, string>>) {
  const assignments = Object.entries(properties).map(([name, value], at) => ({
    name,
    value,
    origin: `site:${at + 1}`,
  }));
  return createConfiguration([{ source: "SITE_PROPERTY", assignments }]);
}

test("the untyped properties of the manual are honoured", () => {
  for (const { key } of UNTYPED_PROPERTIES) {
    const name = key.replace("<property>", "s3a.secretKey").replace(/<(\w+)>/g, "$1");
    assert.ok(isKnownName(name), name);
    assert.equal(supportOf(name).kind, "honoured", name);
  }
});

test("every name of Alluxio's that has no effect has a reason of its own", () => {
  for (const name of ACCEPTED_NAMES.keys())
    assert.notEqual(whyIgnored(name), "nothing here reads it", name);
});

test("keys that are said to be honoured are read outside of the tables", async () => {
  const { readdirSync } = await import("node:fs");
  const tables =
    /conf\/(common|edge|master|object_store|s3|ufs|worker|user|zookeeper)_keys\.ts|conf\/(consistency|dynamic_keys)\.ts|\.test\.ts$/;
  const code = readdirSync("src", { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".ts") && !tables.test(path) && !path.includes("gen/"))
    .map((path) => readFileSync(`src/${path}`, "utf8"))
    .join("\n");
  const inTables = [
    "common",
    "edge",
    "master",
    "object_store",
    "s3",
    "ufs",
    "worker",
    "user",
    "zookeeper",
  ]
    .map((name) => readFileSync(`src/base/conf/${name}_keys.ts`, "utf8"))
    .join("\n");
  // "  rpcPort: keySpec("alluxio.…"" or with the key on the next line, or made of ${JOURNAL}.
  const specs = [...inTables.matchAll(/^ {2}(\w+): (?:unset)?[kK]eySpec\(\s*[`"]([^`"]+)[`"]/gm)];
  assert.ok(specs.length > 80);
  for (const [, property = "", text = ""] of specs) {
    const key = text.replace(/^\$\{JOURNAL\}/, "alluxio.master.embedded.journal");
    if (supportOf(key).kind !== "honoured") continue;
    const isNamed = new RegExp(`\\b${property}\\b`).test(code);
    const isReferred = inTables.includes(`\${${key}}`) || code.includes(`"${key}"`);
    assert.ok(isNamed || isReferred, `${key} is read by somebody`);
  }
});

test("properties without effect are named with the reason, secrets without their value", () => {
  const configuration = site({
    "alluxio.proxy.stream.cache.timeout": "1hour",
    "fs.kodo.secretkey": "hush",
    "alluxio.user.client.cache.enabled": "true",
    "alluxio.master.mount.table.root.option.x": "1",
    "alluxio.master.rpc.port": "19998",
    "alluxio.nobody.knows": "1",
    "aluxio.master.hostname": "m1",
    "my.base": "/data",
    "alluxio.work.dir": `\${my.base}/work`,
    "s3a.accessKeyId": "AK",
  });
  assert.deepEqual(namesWithoutEffect(configuration), [
    "alluxio.master.mount.table.root.option.x",
    "alluxio.proxy.stream.cache.timeout",
    "aluxio.master.hostname",
    "fs.kodo.secretkey",
  ]);
  const lines = withoutEffectLines(configuration);
  assert.equal(
    lines[1],
    "alluxio.proxy.stream.cache.timeout=1hour has no effect here: the proxy serves S3 and the REST API by its own rules",
  );
  assert.match(lines[2] ?? "", /did you mean alluxio\.master\.hostname\?$/);
  assert.match(lines[3] ?? "", /^fs\.kodo\.secretkey=\*{6} /);
});

test("values that would be dangerous to ignore refuse the start, each with its line and what to do", () => {
  const cases: readonly [Record<string, string>, RegExp][] = [
    [
      { "alluxio.zookeeper.enabled": "true" },
      /^alluxio\.zookeeper\.enabled=true \(site:1\) .*alluxio\.zookeeper\.address is not set/,
    ],
    [{ "alluxio.master.journal.folder": "hdfs://nn:9000/j" }, /a folder of a local disk/],
  ];
  for (const [properties, expected] of cases) {
    const configuration = site(properties);
    assert.match(refusals(configuration, "master")[0]?.message ?? "", expected);
    assert.throws(
      () => requireSafe(configuration, "master"),
      (error: unknown) => isRockpoolError(error, "INVALID_ARGUMENT") && error.remedy !== "",
    );
  }
  const all = Object.assign({}, ...cases.map(([properties]) => properties)) as Record<
    string,
    string
  >;
  const zookeeper = { "alluxio.zookeeper.enabled": "false", "alluxio.zookeeper.address": "zk:1" };
  assert.equal(refusals(site({ ...all, ...zookeeper }), "master").length, 2);
  const shared = {
    "alluxio.master.journal.type": "UFS",
    "alluxio.master.journal.folder": "hdfs://nn:9000/j",
  };
  assert.deepEqual(refusals(site(shared), "master"), []);
  // Properties that only masters read prevent no other process from starting.
  assert.equal(refusals(site(all), "client").length, 1);
  const type = "alluxio.security.authentication.type";
  assert.throws(() => site({ [type]: "KERBEROS" }), /SIMPLE, NOSASL, CUSTOM/);
  assert.match(refusals(site({ [type]: "CUSTOM" }))[0]?.message ?? "", /would send their tokens/);
  const tls = { "alluxio.network.tls.enabled": "true" };
  assert.deepEqual(refusals(site({ [type]: "CUSTOM", ...tls })), []);
});

test("settings that protect an under store count, or refuse the service that would ignore them", () => {
  const keeping = site({ "alluxio.proxy.s3.deletetype": "ALLUXIO_ONLY" });
  assert.throws(() => requireSafe(keeping, "s3"), /deletetype=ALLUXIO_ONLY .* is refused/);
  for (const kind of ["master", "worker", "client"] as const) requireSafe(keeping, kind);
  requireSafe(site({}), "s3");
  const options = { "alluxio.fuse.mount.options": "kernel_cache, ro" };
  const own = { "rockpool.mount.readonly": "false" };
  const found = [{}, options, { ...options, ...own }].map((one) => isMountReadOnly(site(one)));
  assert.deepEqual(found, [false, true, false]);
});
