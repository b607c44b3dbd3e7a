import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import {
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statfsSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { isRockpoolError } from "../../base/common/errors.ts";
import { mountTmpfs, NO_TMPFS } from "../../base/world/tmpfs_fixture.ts";
import { testUnderFileSystem } from "../under_file_system_contract.ts";
import { Accounts } from "./accounts.ts";
import { claim, moveToClaimed, syncFolder } from "./local_places.ts";
import { LocalUnderFileSystem } from "./local_ufs.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-ufs-"));
after(() => rmSync(folder, { recursive: true, force: true }));
let made = 0;

function createStore() {
  const root = join(folder, `root-${made++}`);
  return { ufs: new LocalUnderFileSystem(root), root };
}

testUnderFileSystem("local", async () => createStore());

test("syncFolder() accepts a file system that does not sync folders", async (context) => {
  if (process.platform !== "linux") return context.skip("needs /proc");
  await syncFolder("/proc");
  await assert.rejects(syncFolder(join(folder, "none")), { code: "ENOENT" });
});

test("moveToClaimed() continues a move that was killed after it reserved the name", async () => {
  const [from, other, to] = ["from", "other", "to"].map((name) => join(folder, `claim-${name}`));
  assert.ok(from !== undefined && other !== undefined && to !== undefined);
  for (const path of [from, other]) writeFileSync(path, path);
  await claim(from, to);
  await assert.rejects(moveToClaimed(other, to, { check() {} }), { status: "ALREADY_EXISTS" });
  await moveToClaimed(from, to, { check() {} });
  assert.equal(readFileSync(to, "utf8"), from);
  await assert.rejects(moveToClaimed(other, to, { check() {} }), { status: "ALREADY_EXISTS" });
  writeFileSync(to, "");
  await assert.rejects(moveToClaimed(other, to, { check() {} }), { status: "ALREADY_EXISTS" });
  assert.equal(readFileSync(other, "utf8"), other);
});

test("local: nothing outside the root is reached", async () => {
  const { ufs, root } = createStore();
  mkdirSync(root, { recursive: true });
  const secret = join(folder, `secret-${made}`);
  mkdirSync(secret);
  writeFileSync(join(secret, "key"), "s");
  symlinkSync(secret, join(root, "link"));
  symlinkSync(join(secret, "key"), join(root, "key"));
  const isInvalid = (error: unknown) => isRockpoolError(error, "INVALID_ARGUMENT");
  const isDenied = (error: unknown) => isRockpoolError(error, "PERMISSION_DENIED");
  await assert.rejects(ufs.status(`${root}/../x`), isInvalid);
  await assert.rejects(ufs.open(join(secret, "key")), isInvalid);
  await assert.rejects(ufs.status(`${root}-other`), isInvalid);
  await assert.rejects(ufs.open(`${root}/link/key`), isDenied);
  await assert.rejects(
    ufs.create(`${root}/link/new`, { owner: "", group: "", mode: 0o644 }),
    isDenied,
  );
  await assert.rejects(ufs.list(`${root}/link`), isDenied);
  await assert.rejects(ufs.open(`${root}/key`), { status: "NOT_FOUND" });
  assert.deepEqual(
    (await ufs.list(root))?.map(({ linkTarget }) => `${linkTarget}`),
    [join(secret, "key"), secret],
  );
  assert.equal(await ufs.remove(`${root}/link`, true), true);
  assert.deepEqual(readdirSync(secret), ["key"]);
});

test("local: the error names a mounted disk that prevents the removal of a tree", async (context) => {
  const { ufs, root } = createStore();
  const disk = join(root, "tree", "disk");
  mkdirSync(disk, { recursive: true });
  const unmount = mountTmpfs(disk, 64 * 1024);
  if (unmount === null) return context.skip(NO_TMPFS);
  try {
    const isRefused = {
      status: "FAILED_PRECONDITION",
      message: `Cannot remove ${join(root, "tree")} in the under store: EBUSY (${disk})`,
    };
    await assert.rejects(ufs.remove(join(root, "tree"), true), isRefused);
    const known = { child: () => ({ child: () => null }) };
    await assert.rejects(ufs.removeKnown(join(root, "tree"), known), isRefused);
  } finally {
    unmount();
  }
  assert.equal(await ufs.remove(join(root, "tree"), true), true);
});

test("local: modes and owners are changed through links only if their target is inside the root", async () => {
  const { ufs, root } = createStore();
  const outside = join(folder, `outside-${made}`);
  for (const path of [join(root, "real"), outside])
    mkdirSync(path, { recursive: true, mode: 0o700 });
  for (const path of [join(root, "real/f"), join(outside, "f")])
    writeFileSync(path, "x", { mode: 0o600 });
  symlinkSync("real/f", join(root, "f"));
  symlinkSync(join(outside, "f"), join(root, "out"));
  symlinkSync(outside, join(root, "folder"));
  await ufs.setMode(`${root}/f`, 0o640);
  assert.equal(statSync(join(root, "real/f")).mode & 0o777, 0o640);
  const options = { owner: "nobody", group: "", mode: 0o777 };
  const isDenied = (error: unknown) => isRockpoolError(error, "PERMISSION_DENIED");
  await assert.rejects(ufs.setMode(`${root}/out`, 0o777), isDenied);
  await assert.rejects(ufs.setOwner(`${root}/out`, "nobody", ""), isDenied);
  await assert.rejects(ufs.createDirectory(`${root}/folder`, options), isDenied);
  await assert.rejects(ufs.createDirectory(`${root}/folder/new/deep`, options), isDenied);
  await assert.rejects(ufs.create(`${root}/folder/new/deep/f`, options), isDenied);
  assert.deepEqual(readdirSync(outside), ["f"]);
  const { mode, uid } = statSync(join(outside, "f"));
  assert.deepEqual([mode & 0o777, uid], [0o600, process.getuid?.()]);
  assert.equal(statSync(outside).mode & 0o777, 0o700);
});

test("local: a file stays when it is moved to the place that it has by another name of its folder", async () => {
  const { ufs, root } = createStore();
  mkdirSync(join(root, "real"), { recursive: true });
  symlinkSync("real", join(root, "alias"));
  for (const linkCount of [1, 2]) {
    writeFileSync(join(root, "real", "f"), "only copy");
    if (linkCount === 2) linkSync(join(root, "real", "f"), join(root, "other"));
    await ufs.rename(`${root}/alias/f`, `${root}/real/f`);
    assert.equal(readFileSync(join(root, "real", "f"), "utf8"), "only copy");
  }
});

test("local: a file keeps its bytes when a link to it is renamed to its name", async () => {
  const { ufs, root } = createStore();
  mkdirSync(root, { recursive: true });
  writeFileSync(join(root, "f"), "only copy");
  symlinkSync("f", join(root, "latest"));
  await ufs.rename(`${root}/latest`, `${root}/f`, { replaces: true });
  assert.deepEqual(readdirSync(root), ["f"]);
  assert.equal(readFileSync(join(root, "f"), "utf8"), "only copy");
});

test("local: links without a target are listed as links", async () => {
  const { ufs, root } = createStore();
  mkdirSync(root, { recursive: true });
  writeFileSync(join(root, "file"), "x");
  symlinkSync("missing", join(root, "dangling"));
  symlinkSync("loop", join(root, "loop"));
  symlinkSync("file/below", join(root, "below"));
  assert.deepEqual(
    (await ufs.list(root))?.map(({ name, linkTarget }) => `${linkTarget ?? name}`),
    ["file/below", "missing", "file", "loop"],
  );
  assert.equal(await ufs.status(`${root}/loop/x`), null);
});

test("local: a walk ends although links form loops, and reaches each file behind one link", async () => {
  const { ufs, root } = createStore();
  for (const name of ["a", "b"]) mkdirSync(join(root, name), { recursive: true });
  writeFileSync(join(root, "a/f"), "x");
  const links = { "a/up": "..", "b/up": "..", "a/b": "../b", "b/a": "../a", "a/self": "." };
  for (const [path, target] of Object.entries(links)) symlinkSync(target, join(root, path));
  const found: string[] = [];
  const walk = async (path: string) => {
    assert.ok(found.length < 100, found.join(" "));
    for (const { name, isDirectory } of (await ufs.list(root + path)) ?? []) {
      found.push(`${path}/${name}`);
      if (isDirectory) await walk(`${path}/${name}`);
    }
  };
  await walk("");
  for (const path of ["/a/f", "/a/up/a/f", "/a/self/f", "/b/a/f", "/b/up/a/f"])
    assert.ok(found.includes(path), path);
  assert.equal(`${(await ufs.status(`${root}/a/up/a/up`))?.linkTarget}`, "..");
});

test("local: commit() tells the version that was written, not that of a file which replaced it", async () => {
  const root = join(folder, `root-${made++}`);
  const notes = {
    note: async () => {},
    // Called once the file has its name.
    forget: async () => {
      writeFileSync(`${root}/new`, "2".repeat(10));
      renameSync(`${root}/new`, `${root}/f`);
    },
  };
  const ufs = new LocalUnderFileSystem(root, { notes });
  const writer = await ufs.create(`${root}/f`, { owner: "", group: "", mode: 0o600 });
  await writer.write(Buffer.from("1".repeat(10)));
  const written = await writer.commit();
  assert.notEqual(written.fingerprint, (await ufs.status(`${root}/f`))?.fingerprint);
});

test("local: commit() succeeds when others take the file as soon as it has its name", async () => {
  const root = join(folder, `root-${made++}`);
  const notes = { note: async () => {}, forget: async () => renameSync(`${root}/f`, `${root}/g`) };
  const ufs = new LocalUnderFileSystem(root, { notes });
  const writer = await ufs.create(`${root}/f`, { owner: "", group: "", mode: 0o600 });
  await writer.write(Buffer.from("12345"));
  const { lengthBytes, fingerprint } = await writer.commit();
  assert.equal(lengthBytes, 5);
  assert.equal(fingerprint, (await ufs.status(`${root}/g`))?.fingerprint);
});

test("local: an unfinished file is hidden, and removed by abort", async () => {
  const { ufs, root } = createStore();
  const writer = await ufs.create(`${root}/f`, { owner: "", group: "", mode: 0o600 });
  assert.match(readdirSync(root)[0] ?? "", /^\.rockpool\.tmp\./);
  assert.deepEqual(await ufs.list(root), []);
  await writer.abort();
  assert.deepEqual(readdirSync(root), []);
});

test("local: nothing is left of a file whose folder is renamed before it has its name", {
  skip: process.platform === "linux" ? false : "a folder is found again only on Linux",
}, async () => {
  const { ufs, root } = createStore();
  const options = { owner: "", group: "", mode: 0o600, makesParents: false, replaces: true };
  for (const end of ["commit", "abort"] as const) {
    mkdirSync(`${root}/${end}`, { recursive: true });
    const writer = await ufs.create(`${root}/${end}/f`, options);
    await writer.write(Buffer.from("12345"));
    renameSync(`${root}/${end}`, `${root}/${end}-moved`);
    if (end === "commit") await assert.rejects(writer.commit(), { status: "NOT_FOUND" });
    else await writer.abort();
    assert.deepEqual(readdirSync(`${root}/${end}-moved`), []);
  }
});

test("local: a folder that is gone is not made again by a file that needs none, but the root is", async () => {
  const { ufs, root } = createStore();
  const options = { owner: "", group: "", mode: 0o600, makesParents: false };
  await (await ufs.create(`${root}/f`, options)).commit();
  await assert.rejects(ufs.create(`${root}/gone/f`, options), { status: "NOT_FOUND" });
  assert.deepEqual(readdirSync(root), ["f"]);
});

test("local: names of the greatest length and modes are kept", async () => {
  const { ufs, root } = createStore();
  const name = "ä".repeat(127);
  const writer = await ufs.create(`${root}/${name}`, {
    owner: "nobody-here",
    group: "",
    mode: 0o640,
  });
  await writer.commit();
  assert.equal((await ufs.status(`${root}/${name}`))?.mode, 0o640);
  await ufs.setMode(`${root}/${name}`, 0o400);
  await ufs.setOwner(`${root}/${name}`, "nobody-here", "");
  assert.equal((await ufs.status(`${root}/${name}`))?.mode, 0o400);
  assert.ok(((await ufs.space())?.capacityBytes ?? 0) > 0);
});

test("local: the figures of space are those that df computes", async () => {
  const ufs = new LocalUnderFileSystem(folder);
  // Others write to the disk too, so two looks may differ.
  for (let triesLeft = 1000; ; triesLeft--) {
    const space = await ufs.space();
    const { blocks, bfree, bavail, bsize } = statfsSync(folder);
    const [capacityBytes, freeBytes] = [blocks * bsize, bavail * bsize];
    const df = { capacityBytes, usedBytes: capacityBytes - bfree * bsize, freeBytes };
    if (triesLeft === 0 || isDeepStrictEqual(space, df)) return assert.deepEqual(space, df);
  }
});

test("local: a folder that cannot be made fails soon, with the reason", async () => {
  const inProc = new LocalUnderFileSystem("/proc/rockpool-nothing");
  const options = { owner: "", group: "", mode: 0o644 };
  await assert.rejects(inProc.create("/proc/rockpool-nothing/a/b", options), (error) =>
    isRockpoolError(error),
  );
  const { ufs, root } = createStore();
  await (await ufs.create(`${root}/file`, options)).commit();
  // Clients try no other worker after this status.
  for (const path of ["file/it", "file/below/it"])
    await assert.rejects(ufs.create(`${root}/${path}`, options), { status: "ALREADY_EXISTS" });
  await assert.rejects(ufs.createDirectory(`${root}/file`, options), (error) =>
    isRockpoolError(error, "ALREADY_EXISTS"),
  );
});

/** A folder on another disk than the temporary folder; null when there is none. */
function otherDisk(): string | null {
  const memory = statSync("/dev/shm", { throwIfNoEntry: false });
  return memory === undefined || memory.dev === statSync(folder).dev ? null : "/dev/shm";
}

test("local: a file is moved to another disk within the root, a directory is refused", {
  skip: otherDisk() === null ? "NOT RUN: there is no other disk" : false,
}, async () => {
  const there = mkdtempSync(join(otherDisk() ?? "", "rockpool-ufs-"));
  after(() => rmSync(there, { recursive: true, force: true }));
  const ufs = new LocalUnderFileSystem("/");
  writeFileSync(join(there, "file"), Buffer.alloc(1_500_000, "x"), { mode: 0o640 });
  const target = join(folder, `moved-${made++}`);
  await ufs.rename(join(there, "file"), join(target, "file"));
  assert.deepEqual(readFileSync(join(target, "file")), Buffer.alloc(1_500_000, "x"));
  assert.equal(statSync(join(target, "file")).mode & 0o777, 0o640);
  assert.deepEqual(readdirSync(there), []);
  await assert.rejects(ufs.rename(target, join(there, "directory")), {
    status: "FAILED_PRECONDITION",
  });
  assert.deepEqual(readdirSync(target), ["file"]);
});

test("local: reading fails after the file was overwritten", async () => {
  const path = join(folder, `changing-${made++}`);
  writeFileSync(path, "aaaa");
  const reader = await new LocalUnderFileSystem(folder).open(path);
  const into = Buffer.alloc(2);
  assert.equal(await reader.read(into, 0), 2);
  utimesSync(path, 1, 1);
  await assert.rejects(reader.read(into, 2), { status: "FAILED_PRECONDITION" });
  await reader.close();
});

test("local: a move to another disk also moves what somebody writes to the old name meanwhile", {
  skip: otherDisk() === null ? "NOT RUN: there is no other disk" : false,
}, async () => {
  const there = mkdtempSync(join(otherDisk() ?? "", "rockpool-ufs-"));
  after(() => rmSync(there, { recursive: true, force: true }));
  const [from, to] = [join(folder, `moving-${made++}`), join(there, "moved")];
  let isWritten = false;
  /** The store asks for the owner's name once the copy has its final name. */
  class Meddler extends Accounts {
    override name(...account: Parameters<Accounts["name"]>): Promise<string> {
      if (!isWritten && existsSync(to)) {
        isWritten = true;
        writeFileSync(from, "newer");
      }
      return super.name(...account);
    }
  }
  writeFileSync(from, "older");
  await new LocalUnderFileSystem("/", { accounts: new Meddler() }).rename(from, to);
  assert.ok(isWritten);
  assert.equal(readFileSync(to, "utf8"), "newer");
  assert.equal(existsSync(from), false);
});

test("local: a move to another disk that was killed before it removed the original goes on", {
  skip: otherDisk() === null ? "NOT RUN: there is no other disk" : false,
}, async () => {
  const there = mkdtempSync(join(otherDisk() ?? "", "rockpool-ufs-"));
  after(() => rmSync(there, { recursive: true, force: true }));
  const [from, to] = [join(folder, `moving-${made++}`), join(there, "moved")];
  const ufs = new LocalUnderFileSystem("/");
  const bytes = randomBytes(1_500_000);
  for (const path of [from, to]) writeFileSync(path, bytes);
  await ufs.rename(from, to);
  assert.ok(bytes.equals(readFileSync(to)));
  assert.equal(existsSync(from), false);
  // Another file, even of the same length, is not replaced.
  const others = Buffer.from(bytes);
  others[1_400_000] = ~(others[1_400_000] ?? 0);
  writeFileSync(from, others);
  await assert.rejects(ufs.rename(from, to), { status: "ALREADY_EXISTS" });
  assert.ok(others.equals(readFileSync(from)) && bytes.equals(readFileSync(to)));
  await ufs.rename(from, to, { replaces: true });
  assert.ok(others.equals(readFileSync(to)));
});
