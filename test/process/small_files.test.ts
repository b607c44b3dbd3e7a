/**
 * What reads, loads and writes of many small files cost the leader, where workers check permissions.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { parsePath } from "../../src/base/common/path.ts";
import type { FileStatus } from "../../src/client/file_status.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { DirectoryCache } from "../../src/client/session/directory_cache.ts";
import { LocalCluster } from "./local_cluster.ts";

const COUNT = 200;
const CALLS =
  /^Rockpool_Calls\{method="(?:GetStatus|GetFileInfo|CommitBlock|Check|GetGrantKey|LeaseDirectory)".* (\d+)$/gm;
const COMMITS = /^Rockpool_Calls\{method="CommitBlock".* (\d+)$/gm;

let cluster: LocalCluster;
let admin: FileSystem;
let ann: FileSystem;

before(async () => {
  cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  admin = await FileSystem.connect({ masters: cluster.masters });
  // With a token, workers check her reads. The owner's account could act as anybody.
  const token = await admin.tokens.add("ann");
  ann = await FileSystem.connect({ masters: cluster.masters, user: "ann", token });
});
after(async () => {
  await Promise.all([admin?.close(), ann?.close()]);
  await cluster?.stop();
});

function store(path: string, count: number): void {
  const folder = join(cluster.dir, "underFSStorage", path);
  mkdirSync(folder, { recursive: true });
  for (let name = 0; name < count; name++) writeFileSync(join(folder, `${name}`), `${name}`);
}

async function lease(path: string): Promise<FileStatus[]> {
  const watch = (await ann.sessions.open()).watch(60_000);
  return (await ann.sessions.leasePage(path, "", watch, "LISTING"))?.children ?? assert.fail();
}

async function read(file: FileStatus): Promise<void> {
  assert.equal(Buffer.from(await ann.openKnown(file).readAt(0, 9)).toString(), file.name);
}

async function callCount(calls = CALLS): Promise<number> {
  const url = `http://localhost:${cluster.node("master", 1).webPort}/metrics/prometheus/`;
  const counts = (await (await fetch(url)).text()).matchAll(calls);
  return [...counts].reduce((sum, [, count]) => sum + Number(count), 0);
}

// First, so that the worker has no key from before the changes.
test("a change of a file, of its directory or of the way there revokes its grant", async () => {
  const close = (path: string) => admin.setAttribute(path, { mode: 0o700 });
  await admin.createDirectory("/closed");
  await close("/closed");
  const changes: readonly ((top: string) => Promise<void>)[] = [
    (top) => close(`${top}/d/0`),
    (top) => close(`${top}/d`),
    (top) => close(top),
    (top) => admin.rename(`${top}/d/0`, "/closed/file"),
    (top) => admin.rename(top, "/closed/tree"),
  ];
  const revoked: FileStatus[] = [];
  for (const at of changes.keys()) store(`/${at}/d`, 1);
  for (const [at, change] of changes.entries()) {
    revoked.push(...(await lease(`/${at}/d`)));
    await change(`/${at}`);
  }
  assert.equal(revoked.filter(({ grant }) => grant !== undefined).length, changes.length);
  for (const file of revoked) await assert.rejects(read(file), { status: "PERMISSION_DENIED" });
});

test("an epoch makes one call for 20 files, cold or cached", async () => {
  store("/epoch", COUNT);
  for (const epoch of ["cold", "cached"]) {
    const before = await callCount();
    const files = await lease("/epoch");
    assert.equal(files.length, COUNT);
    for (const file of files) await read(file);
    const calls = (await callCount()) - before;
    assert.ok(calls > 0 && calls <= COUNT / 20, `${epoch}: ${calls} calls`);
  }
});

test("fs load caches all files of a directory but those that its user may not read", async () => {
  store("/load", 70);
  await admin.getStatus("/load/33");
  await admin.setAttribute("/load/33", { mode: 0o600 });
  const { stderr } = await cluster.cli(
    "fs",
    "-Dalluxio.security.login.username=ann",
    "load",
    "/load",
  );
  assert.match(stderr, /^\/load\/33: Permission denied/);
  for await (const { name, inAlluxioPercentage } of admin.listStatus("/load"))
    assert.equal(inAlluxioPercentage, name === "33" ? 0 : 100, name);
});

test("beside a producer in a directory of 10,000, a reader makes one call for 20 files", async (t) => {
  const [path, user, readCount] = [parsePath("/growing"), { key: "ann" }, 1000];
  store(path, 10_000);
  for await (const _ of admin.listStatus(path));
  const session = await ann.sessions.open();
  await session.renew();
  const cache = new DirectoryCache({ session: () => session, as: (_, call) => call(ann) });
  for (let after: string | null = ""; after !== null;)
    after = ((await cache.list(user, path, after)) ?? assert.fail()).nextAfter;
  let calls = 0;
  // Ten new files a second, for a reader of 500 files a second.
  for (let n = 0; n < readCount; n += 50) {
    await admin.writeFile(`${path}/${n}.new`, "new", { writeType: "CACHE_THROUGH" });
    await admin.rename(`${path}/${n}.new`, `${path}/${n}.done`);
    const before = await callCount();
    for (let at = n; at < n + 50; at++) {
      const name = String((at * 193) % 10_000);
      const leased = await cache.find(user, path, name);
      await read(leased?.status ?? (await ann.getStatus(`${path}/${name}`)));
    }
    calls += (await callCount()) - before;
  }
  t.diagnostic(`${calls} calls`);
  assert.ok(calls <= readCount / 20, `${calls} calls`);
});

test("small files take no call from their worker, and survive its kill before they are stored", async () => {
  const paths = Array.from({ length: COUNT }, (_, name) => `/written/${name}`);
  await admin.createDirectory("/written");
  const before = await callCount(COMMITS);
  for (const path of paths)
    await admin.writeFile(path, path, { writeType: "ASYNC_THROUGH", persistWaitMs: 3_600_000 });
  assert.equal(await callCount(COMMITS), before);
  const { blocks } = await admin.getStatus(`/written/${COUNT - 1}`);
  assert.equal(blocks[0]?.locations.length, 1);
  cluster.kill("worker", 1, "SIGKILL");
  await cluster.startProcess("worker", 1);
  await cluster.untilHealthy();
  for (const path of paths) assert.equal(Buffer.from(await admin.readFile(path)).toString(), path);
});
