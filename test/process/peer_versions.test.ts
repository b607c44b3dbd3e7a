/**
 * Processes of this build beside those of a later release, which works with nothing before itself.
 * That release is a copy of this build with other version numbers.
 * @module
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, before, test } from "node:test";
import { promisify } from "node:util";
import { OLDEST_PEER_VERSION, VERSION } from "../../src/base/common/version.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";

const run = promisify(execFile);
const LATER = "99.0.0";
let home: string;
let laterCli: string;

before(async () => {
  home = await mkdtemp(join(tmpdir(), "rockpool-later-"));
  const filter = (path: string) => !path.endsWith(".map") && path !== join("dist", "tests");
  for (const name of ["dist", "package.json"])
    cpSync(name, join(home, name), { recursive: true, filter });
  symlinkSync(resolve("node_modules"), join(home, "node_modules"));
  for (const name of readdirSync(join(home, "dist")).filter((one) => /\.c?js$/.test(one))) {
    const path = join(home, "dist", name);
    const text = readFileSync(path, "utf8").replaceAll(`"${VERSION}"`, `"${LATER}"`);
    writeFileSync(path, text.replaceAll(`"${OLDEST_PEER_VERSION}"`, `"${LATER}"`));
  }
  laterCli = join(home, "dist", "cli.cjs");
});

after(() => rm(home, { recursive: true, force: true }));

for (const masters of [1, 3])
  test(`${masters} masters refuse a client and a worker that are too old`, async (t) => {
    const cluster = await LocalCluster.start({ masters, workers: 1, cli: laterCli });
    t.after(() => cluster.stop());
    const refusal = new RegExp(`Rockpool ${VERSION} is too old .* Install Rockpool ${LATER}`);
    // Retries would outlast the test.
    const files = await FileSystem.connect({ masters: cluster.masters, callTimeoutMs: 2 ** 30 });
    t.after(() => files.close());
    await assert.rejects(files.createDirectory("/d"), {
      status: "FAILED_PRECONDITION",
      reason: "VERSION_MISMATCH",
      message: refusal,
    });

    cluster.kill("worker", 1, "SIGKILL");
    await cluster.until("the worker has ended", () => !cluster.isRunning("worker", 1));
    await cluster.startProcess("worker", 1).catch(() => undefined); // its log is checked
    await cluster.until("the worker gives up", () =>
      /noUsableMaster/.test(cluster.log("worker", 1)),
    );
    await cluster.until("the worker has ended", () => !cluster.isRunning("worker", 1));
    assert.match(cluster.log("worker", 1), refusal);
    assert.equal(cluster.log("master", 1).match(/peerRefused/g)?.length, 1);
  });

test("a command stops at masters that are too old for it, and changes nothing", async (t) => {
  const cluster = await LocalCluster.start({ masters: 3, workers: 1 });
  t.after(() => cluster.stop());
  const env = { ...process.env, ALLUXIO_CONF_DIR: join(cluster.dir, "conf") };
  await assert.rejects(run(process.execPath, [laterCli, "fs", "mkdir", "/d"], { env }), (error) => {
    const { stdout, stderr } = error as { stdout: string; stderr: string }; // as documented for execFile
    assert.match(stdout + stderr, new RegExp(`server of Rockpool ${VERSION} is too old`));
    assert.match(stdout + stderr, new RegExp(`Stop the cluster, install Rockpool ${LATER}`));
    return true;
  });
  const files = await FileSystem.connect({ masters: cluster.masters });
  t.after(() => files.close());
  assert.equal(await files.exists("/d"), false);
});
