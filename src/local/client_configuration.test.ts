import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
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
