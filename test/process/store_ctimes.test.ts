/**
 * In a directory store, a change that keeps inode, length and mtime is found by its ctime.
 * @module
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmod, link, mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";

let cluster: LocalCluster;
let files: FileSystem;
let count = 0;

before(async () => {
  // So that only the syncs of the tests compare.
  const definitions = ["alluxio.user.file.metadata.sync.interval=-1"];
  cluster = await LocalCluster.start({ masters: 1, workers: 1, definitions });
  files = await FileSystem.connect({ masters: cluster.masters });
});

after(async () => {
  await files?.close();
  await cluster?.stop();
});

const inStore = (path: string) => join(cluster.dir, "underFSStorage", path);
const text = async (path: string) => Buffer.from(await files.readFile(path)).toString();
const synced = (path: string) => files.getStatus(path, { syncIntervalMs: 0 });

function rewriteInPlace(path: string): void {
  const script = 'printf new > "$1"; touch -r "$0" "$1"; cp -p "$1" "$0"';
  execFileSync("sh", ["-ec", script, inStore(path), join(cluster.dir, "source")]);
}

const ORIGINS: Record<string, (path: string) => Promise<unknown>> = {
  loaded: async (path) => {
    await mkdir(inStore("/"), { recursive: true });
    await writeFile(inStore(path), "old");
  },
  written: (path) => files.writeFile(path, "old"),
  persisted: async (path) => {
    await files.writeFile(path, "old", { writeType: "MUST_CACHE" });
    await files.persist(path);
    await files.getStatus(path, { awaitsPersist: true });
  },
  edited: async (path) => {
    await files.writeFile(path, "ol");
    await files.appendFile(await files.getStatus(path), "d");
    await files.getStatus(path, { awaitsPersist: true });
  },
};

/** Each returns the file's path afterwards. */
const OWN_CHANGES: Record<string, (path: string) => Promise<string>> = {
  nothing: async (path) => path,
  rename: (path) => files.rename(path, `${path}-moved`).then(() => `${path}-moved`),
  chmod: (path) => files.posix.setAttributes(path, { mode: 0o640 }).then(() => path),
  link: async (path) => {
    await files.posix.link(path, `${path}-link`);
    await files.getStatus(`${path}-link`, { awaitsPersist: true });
    return path;
  },
  "link and unlink": async (path) => {
    await OWN_CHANGES["link"]?.(path);
    await files.delete(path);
    return `${path}-link`;
  },
};

async function cachedFile(make = ORIGINS["written"]): Promise<string> {
  const path = `/${++count}`;
  await make?.(path);
  assert.equal(await text(path), "old");
  return path;
}

for (const [origin, make] of Object.entries(ORIGINS))
  test(`a file that was ${origin} stays the same under the cluster's changes, until \`cp -p\``, async () => {
    for (const [what, change] of Object.entries(OWN_CHANGES)) {
      const path = await change(await cachedFile(make));
      const [known, now] = [await files.getStatus(path), await synced(path)];
      assert.deepEqual([now.id, now.mtime, now.ctime], [known.id, known.mtime, known.ctime], what);
      rewriteInPlace(path);
      const { nodeId, mtime, linkCount } = await synced(path);
      assert.equal(await text(path), "new", what);
      assert.deepEqual([nodeId, mtime, linkCount], [now.nodeId, now.mtime, now.linkCount], what);
    }
  });

test("a change before the first sync is found, also if the cluster's own follows it", async () => {
  for (const what of ["nothing", "rename", "chmod"]) {
    const path = await cachedFile();
    rewriteInPlace(path);
    const now = (await OWN_CHANGES[what]?.(path)) ?? assert.fail();
    await synced(now);
    assert.equal(await text(now), "new", what);
  }
});

test("a listing finds the change, also after listings that found none", async () => {
  const path = await cachedFile();
  const list = () => Array.fromAsync(files.listStatus("/", { loadMetadata: "ALWAYS" }));
  for (const _ of [1, 2]) await list();
  rewriteInPlace(path);
  await list();
  assert.equal(await text(path), "new");
});

test("a chmod or a hard link in the store takes no attributes, and renews the file once", async () => {
  const changes = [(at: string) => chmod(at, 0o666), (at: string) => link(at, `${at}-theirs`)];
  for (const change of changes) {
    const path = await cachedFile();
    const xattr = new Map([["user.kept", Uint8Array.of(1)]]);
    await files.setAttribute(path, { ttlMs: 1e9, ttlAction: "FREE", isPinned: true, xattr });
    await files.posix.setAttributes(path, { mtime: { seconds: 5, nanoseconds: 7 } });
    const known = await synced(path);
    await change(inStore(path));
    const now = await synced(path);
    for (const name of ["nodeId", "ttlMs", "isPinned", "xattr", "mtime", "createdMs"] as const)
      assert.deepEqual(now[name], known[name], name);
    assert.equal((await synced(path)).id, now.id);
    await files.appendFile(now, "er");
    await files.getStatus(path, { awaitsPersist: true });
    assert.equal(await readFile(inStore(path), "utf8"), "older");
  }
});
