import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { EdgeKeys } from "../../base/conf/edge_keys.ts";
import { loadConfiguration, localConfDirs } from "../../base/conf/load.ts";
import { SecurityKeys } from "../../base/conf/security_keys.ts";
import { isFoundFrom, webUrls } from "./client_configuration.ts";

test("web pages of a local cluster are named by https where its clients use TLS", (t) => {
  const dir = mkdtempSync(join(tmpdir(), "rockpool-local-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const cluster = { dir, definitions: [] };
  mkdirSync(join(dir, "conf"));
  const site = join(dir, "conf", "alluxio-site.properties");
  writeFileSync(site, "");
  assert.equal(webUrls(cluster)({ webPort: 19999 }), "http://localhost:19999");
  writeFileSync(site, "alluxio.network.tls.enabled=true\n");
  assert.equal(webUrls(cluster)({ webPort: 19999 }), "https://localhost:19999");
});

test("commands do not find a local cluster where the installation has a site file", (t) => {
  const cwd = mkdtempSync(join(tmpdir(), "rockpool-local-"));
  t.after(() => rmSync(cwd, { recursive: true }));
  const cluster = { dir: join(cwd, "data"), mainScript: join(cwd, "installed/dist/main.js") };
  const writeSite = (folder: string) => {
    mkdirSync(join(cwd, folder, "conf"), { recursive: true });
    writeFileSync(join(cwd, folder, "conf/alluxio-site.properties"), "");
  };
  writeSite("data");
  writeFileSync(join(cluster.dir, "local.json"), "{}");
  assert.equal(isFoundFrom(cluster, cwd, {}), true);
  writeSite("installed");
  assert.equal(isFoundFrom(cluster, cwd, {}), false);
  assert.equal(isFoundFrom(cluster, cwd, { ALLUXIO_CONF_DIR: join(cluster.dir, "conf") }), true);
});

test("commands that find a local cluster keep tokens and certificates in its folder", (t) => {
  const home = mkdtempSync(join(tmpdir(), "rockpool-local-"));
  t.after(() => rmSync(home, { recursive: true }));
  const writeSite = (folder: string, text: string) => {
    mkdirSync(join(home, folder), { recursive: true });
    writeFileSync(join(home, folder, "alluxio-site.properties"), text);
  };
  const places = () => {
    const options = { kind: "client", definitions: [], variables: {}, home } as const;
    const { configuration } = loadConfiguration({
      ...options,
      moreConfDirs: localConfDirs([home]),
    });
    const paths = [EdgeKeys.edgeTokensPath, SecurityKeys.securityDir];
    return paths.map((spec) => configuration.get(spec).replace(home, "."));
  };
  writeSite("data/conf", "");
  writeFileSync(join(home, "data/local.json"), "{}");
  assert.deepEqual(places(), ["./data/conf/tokens", "./data/conf/security"]);
  writeSite("data/conf", "rockpool.edge.tokens.path=/etc/tokens\n");
  assert.deepEqual(places(), ["/etc/tokens", "./data/conf/security"]);
  writeSite("conf", "");
  assert.deepEqual(places(), ["./conf/tokens", "./conf/security"]);
});

test("S3 keys stay in use where older builds wrote them", (t) => {
  const home = mkdtempSync(join(tmpdir(), "local-keys-"));
  t.after(() => rmSync(home, { recursive: true }));
  const write = (folder: string, name: string) => {
    mkdirSync(join(home, folder), { recursive: true });
    writeFileSync(join(home, folder, name), "");
  };
  const keysOf = (folder: string, ...definitions: string[]) =>
    loadConfiguration({
      kind: "proxy",
      definitions,
      variables: {},
      home,
      confDir: join(home, folder),
      moreConfDirs: localConfDirs([home]),
    })
      .configuration.text("rockpool.s3.keys.path")
      ?.replace(home, ".");
  const worker = "data/worker-1/conf";
  for (const folder of ["data", "other"]) write(folder, "local.json");
  for (const folder of ["data/conf", "other/conf", worker])
    write(folder, "alluxio-site.properties");
  assert.equal(keysOf("conf"), "./data/conf/s3-keys");
  assert.equal(keysOf("conf", `alluxio.site.conf.dir=${home}/other/conf`), "./other/conf/s3-keys");
  write("conf", "s3-keys");
  for (const folder of ["conf", "data/conf", worker])
    assert.equal(keysOf(folder), "./conf/s3-keys");
  assert.equal(keysOf("other/conf"), "./other/conf/s3-keys");
  write(worker, "s3-keys");
  assert.equal(keysOf(worker), `./${worker}/s3-keys`);
  write("conf", "alluxio-site.properties");
  assert.equal(keysOf("data/conf"), "./data/conf/s3-keys");
});
