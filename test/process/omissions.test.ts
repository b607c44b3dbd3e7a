/**
 * Listings and copies name what they leave out, and the store that they wait for.
 * @module
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { CLI } from "./commands.ts";
import { LocalCluster } from "./local_cluster.ts";

let cluster: LocalCluster;
let store = "";
/** With its escapes, this name has over 255 bytes. */
const latin1 = () => Buffer.concat([Buffer.from(`${store}/odd/caf`), Buffer.alloc(50, 0xe9)]);

before(async () => {
  cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  store = mkdtempSync(join(tmpdir(), "omissions-"));
  chmodSync(store, 0o755); // the cluster's own folder is closed to other users
  for (const folder of ["odd", "tree/closed", "tree/open", "cold"]) {
    mkdirSync(join(store, folder), { recursive: true });
    writeFileSync(join(store, folder, "file"), "12345");
  }
  writeFileSync(latin1(), "");
  assert.equal((await cluster.cli("fs", "mount", "--readonly", "/lake", store)).exit, 0);
});
after(async () => {
  await cluster?.stop();
  rmSync(store, { recursive: true, force: true });
});

async function incomplete(named: RegExp, ...words: readonly string[]): Promise<string> {
  const { exit, stdout, stderr } = await cluster.cli("fs", ...words);
  assert.notEqual(exit, 0, words.join(" "));
  assert.match(stderr, named);
  return stdout;
}

test("a name that no path can have is named, also by the next leader, until it is gone", async () => {
  const named = /\/lake\/odd: "caf\ufffd%E9.*" in its under store is not UTF-8/;
  assert.match(await incomplete(named, "ls", "/lake/odd"), /\/lake\/odd\/file/);
  assert.equal(await incomplete(named, "cat", "/lake/odd/*"), "12345");
  await incomplete(named, "cat", "/lake/odd/caf*");
  assert.equal((await cluster.cli("fs", "cat", "/lake/odd/f*")).exit, 0);
  assert.match(await incomplete(named, "load", "/lake/odd"), /\/lake\/odd\/file/);
  const copy = join(cluster.dir, "copy");
  await incomplete(named, "copyToLocal", "/lake/odd", copy);
  assert.deepEqual(readdirSync(copy), ["file"]);
  await cluster.cli("local", "stop", "--dir", cluster.dir);
  await cluster.startAll();
  await incomplete(named, "ls", "-R", "/lake/odd");
  rmSync(latin1());
  assert.equal((await cluster.cli("fs", "ls", "-f", "/lake/odd")).exit, 0);
});

test("recursive commands give the rest, and name the directories that they may not list", async () => {
  chmodSync(join(store, "tree/closed"), 0o700);
  const asAnn = (...words: readonly string[]) =>
    incomplete(
      /\/lake\/tree\/closed: permission denied/,
      ...words,
      "-Dalluxio.security.login.username=ann",
      "/lake/tree",
    );
  assert.match(await asAnn("ls", "-R"), /\/lake\/tree\/open\/file/);
  assert.match(await asAnn("du", "-s"), /^5 /m);
  assert.match(await asAnn("count"), /^1 +2 +5/m);
});

test("a read of a cold file that stalls names its store, and goes on", async () => {
  const env = { ...process.env, ALLUXIO_CONF_DIR: join(cluster.dir, "conf") };
  cluster.kill("worker", 1, "SIGSTOP");
  const readers = [
    ["cat", "/lake/cold/file"],
    ["copyToLocal", "/lake/cold", join(cluster.dir, "cold")],
  ].map((words) => {
    const child = spawn(process.execPath, [CLI, "fs", ...words], { env });
    return { notice: once(child.stderr, "data"), exit: once(child, "exit") };
  });
  const notices = await Promise.all(readers.map(({ notice }) => notice));
  cluster.kill("worker", 1, "SIGCONT");
  for (const notice of notices)
    assert.ok(String(notice).includes(`${store} (mounted at /lake)`), String(notice));
  for (const { exit } of readers) assert.deepEqual(await exit, [0, null]);
});
