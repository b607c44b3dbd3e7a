/** Renames in a local folder whose names other programs use, too. */
import assert from "node:assert/strict";
import {
  chmodSync,
  chownSync,
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { asideOf } from "./local_old_name.ts";
import { claim } from "./local_places.ts";
import { LocalUnderFileSystem } from "./local_ufs.ts";

let [root, from, to] = ["", "", ""];
let store: LocalUnderFileSystem;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "rockpool-places-"));
  [from, to] = [join(root, "from"), join(root, "to")];
  store = new LocalUnderFileSystem(root);
  writeFileSync(from, "moved");
});
afterEach(() => rmSync(root, { recursive: true }));

const contents = () =>
  Object.fromEntries(
    readdirSync(root).map((name) => [name, readFileSync(join(root, name), "utf8")]),
  );

/** Runs `others` while the file has both names. */
function renameWhile(others: () => void): Promise<void> {
  return store.rename(from, to, { confirm: () => (existsSync(to) ? others() : undefined) });
}

test("a file that others put at the old name during a rename stays", async () => {
  await renameWhile(() => {
    writeFileSync(join(root, "next"), "theirs");
    renameSync(join(root, "next"), from);
  });
  assert.deepEqual(contents(), { from: "theirs", to: "moved" });
});

test("a new file with the inode number of the moved one stays", async () => {
  await renameWhile(() => {
    rmSync(to);
    writeFileSync(from, "theirs");
    utimesSync(from, 1, 1);
  });
  assert.deepEqual(contents(), { from: "theirs" });
});

/** The leader syncs the old name before it repeats a rename. */
const syncOldName = () => store.sync(from, { isNameOnly: true });

test("a rename that was cut off with the old name aside leaves nothing hidden", async () => {
  linkSync(from, to);
  renameSync(from, asideOf(from));
  await syncOldName();
  await store.rename(from, to);
  assert.deepEqual(contents(), { to: "moved" });
});

test("a file or folder of others that was left aside gets its name back", async () => {
  renameSync(from, to);
  writeFileSync(asideOf(from), "theirs");
  await syncOldName();
  assert.deepEqual(contents(), { from: "theirs", to: "moved" });
  rmSync(from);
  mkdirSync(asideOf(from));
  await syncOldName();
  assert.ok(statSync(from).isDirectory());
});

test("a file that was left aside is listed when its name is taken, unless it has another", async () => {
  linkSync(from, to);
  renameSync(from, asideOf(from));
  writeFileSync(from, "newer");
  await syncOldName();
  assert.deepEqual(contents(), { from: "newer", to: "moved" });
  writeFileSync(asideOf(from), "theirs");
  await syncOldName();
  const listed = (await store.list(root))?.map(({ name }) => contents()[name]);
  assert.deepEqual(listed?.sort(), ["moved", "newer", "theirs"]);
});

test("a file that others take from its new name at once loses the old one", async () => {
  await renameWhile(() => renameSync(to, join(root, "taken")));
  assert.deepEqual(contents(), { taken: "moved" });
});

test("a rename over a hard link of the same file removes the old name", async () => {
  linkSync(from, to);
  await store.rename(from, to, { replaces: true });
  assert.deepEqual(contents(), { to: "moved" });
});

test("a file with hard links stays when it is renamed over itself through a link", async () => {
  linkSync(from, to);
  symlinkSync(".", join(root, "here"));
  await store.rename(from, join(root, "here/from"), { replaces: true });
  assert.equal(readFileSync(from, "utf8"), "moved");
});

test("a rename that was cut off after it reserved the name is repeated", async () => {
  await claim(join(root, "other"), to);
  await assert.rejects(store.rename(from, to), { status: "ALREADY_EXISTS" });
  rmSync(to);
  await claim(from, to);
  await store.rename(from, to);
  assert.deepEqual(contents(), { to: "moved" });
});

test("a claim that was cut off before it got its time is recognized only by a retry", async () => {
  writeFileSync(to, "", { mode: 0o200 });
  await assert.rejects(store.rename(from, to, { isFirst: true }), { status: "ALREADY_EXISTS" });
  await store.rename(from, to, { isFirst: false });
  assert.deepEqual(contents(), { to: "moved" });
});

test("a retry that fails removes the claim of an earlier attempt", async () => {
  await claim(from, to);
  rmSync(from);
  await assert.rejects(store.rename(from, to, { isFirst: false }), { status: "NOT_FOUND" });
  assert.deepEqual(contents(), {});
});

test("a deposed leader leaves a claim to the next one", async () => {
  await claim(from, to);
  const confirm = () => Promise.reject(new Error("deposed"));
  await assert.rejects(store.rename(from, to, { isFirst: false, confirm }), /deposed/);
  assert.deepEqual(contents(), { from: "moved", to: "" });
});

const [USER, OTHER_USER] = [4000, 4001];
const AS_ROOT = { skip: process.getuid?.() !== 0 && "it needs root" };

async function renameAsUser(source: string, target: string): Promise<void> {
  process.seteuid?.(USER);
  try {
    await store.rename(source, target);
  } finally {
    process.seteuid?.(0);
  }
}

test("a rename out of a folder that may not be changed leaves no new name", AS_ROOT, async () => {
  const open = join(root, "open");
  mkdirSync(open);
  chmodSync(root, 0o755);
  for (const path of [from, open]) chownSync(path, USER, USER);
  await assert.rejects(renameAsUser(from, join(open, "to")), { status: "PERMISSION_DENIED" });
  assert.deepEqual([readdirSync(open), readFileSync(from, "utf8")], [[], "moved"]);
});

test("a rename is not rejected while its claim cannot be removed", AS_ROOT, async () => {
  chmodSync(root, 0o755);
  await claim(from, to);
  await assert.rejects(renameAsUser(from, to), { status: "UNAVAILABLE" });
});

test("a file of another owner in a sticky folder keeps its one name", AS_ROOT, async () => {
  chmodSync(root, 0o1777);
  chmodSync(from, 0o666);
  chownSync(from, OTHER_USER, OTHER_USER);
  await assert.rejects(renameAsUser(from, to), { status: "PERMISSION_DENIED" });
  assert.deepEqual(contents(), { from: "moved" });
  chownSync(root, USER, USER);
  await renameAsUser(from, to);
  assert.deepEqual(contents(), { to: "moved" });
});
