import assert from "node:assert/strict";
import { once } from "node:events";
import {
  fstatSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { LocalUnderFileSystem } from "./local_ufs.ts";

/** A store with the file `a/b/file`. Its syncs are recorded, and fail with the code that is set. */
async function createStore(t: TestContext) {
  const top = mkdtempSync(join(tmpdir(), "rockpool-sync-"));
  t.after(() => rmSync(top, { recursive: true }));
  const at = (path: string) => join(top, "root", path);
  mkdirSync(at("a/b"), { recursive: true });
  writeFileSync(at("a/b/file"), "text");
  const handle = await open(top);
  await handle.close();
  const syncs = { inodes: [] as number[], code: "" };
  t.mock.method(Object.getPrototypeOf(handle), "sync", async function (this: FileHandle) {
    syncs.inodes.push(fstatSync(this.fd).ino);
    if (syncs.code !== "") throw Object.assign(new Error(syncs.code), { code: syncs.code });
  });
  const requireSynced = (...paths: readonly string[]) =>
    assert.deepEqual(
      syncs.inodes.splice(0),
      paths.map((path) => statSync(at(path)).ino),
    );
  return { ufs: new LocalUnderFileSystem(at("")), at, syncs, requireSynced };
}

test("a sync covers the name of the last folder that was made", async (t) => {
  const { ufs, at, requireSynced } = await createStore(t);
  await ufs.sync(at("a/b/c/d"));
  requireSynced("a/b", "a");
});

test("a sync of a name leaves the file alone", async (t) => {
  const { ufs, at, requireSynced } = await createStore(t);
  await ufs.sync(at("a/b/file"), { isNameOnly: true });
  requireSynced("a/b", "a");
});

test("a sync follows a link as a change of mode does: only within the root", async (t) => {
  const { ufs, at, requireSynced } = await createStore(t);
  writeFileSync(at("../outside"), "");
  symlinkSync(at("a/b/file"), at("a/in"));
  symlinkSync(at("../outside"), at("a/out"));
  await ufs.sync(at("a/in"));
  requireSynced("a/b/file", "a", "");
  await ufs.sync(at("a/out"));
  requireSynced("a", "");
});

test("a socket at a path, or in place of its folder, does not fail a sync", async (t) => {
  const { ufs, at, requireSynced } = await createStore(t);
  const server = createServer().listen(at("a/socket"));
  t.after(() => void server.close());
  await once(server, "listening");
  for (const path of ["a/socket", "a/socket/file"]) {
    await ufs.sync(at(path));
    requireSynced("a", "");
  }
});

test("a sync passes where none is offered, and is to be repeated where the disk fails", async (t) => {
  const { ufs, at, syncs } = await createStore(t);
  for (syncs.code of ["EINVAL", "ENOTSUP", "ENOSYS", "EBADF", "EPERM", "EACCES"])
    await ufs.sync(at("a/b/file"));
  for (syncs.code of ["EIO", "EROFS", "ENOSPC"])
    await assert.rejects(ufs.sync(at("a/b/file")), { status: "UNAVAILABLE" });
});

test("a change that is made is not refused where folders cannot be synced", async (t) => {
  const { ufs, at, syncs } = await createStore(t);
  for (syncs.code of ["EINVAL", "ENOTSUP", "ENOSYS", "EBADF"]) {
    await ufs.rename(at("a/b"), at(syncs.code));
    await ufs.rename(at(syncs.code), at("a/b"));
  }
  assert.equal(statSync(at("a/b/file")).size, 4);
});
