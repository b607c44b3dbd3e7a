import assert from "node:assert/strict";
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import type { Call, ListOffset } from "../../model/api.ts";
import {
  ALICE,
  at,
  CREATE_DIRECTORY,
  CREATE_FILE,
  createMasterFixture,
  NO_CHANGE,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import { DOWN_AFTER_MS, HALF_OPEN_MS, SILENCE_MAX_MS } from "../circuit_breaker.ts";
import { COMPLETE, createMaster, list, newFolder, REMOVE, rejects, root } from "../ufs_fixture.ts";

/** A call that accepts no cached metadata. */
const now: Call = { ...root, syncIntervalMs: 0 };
type Master = ReturnType<typeof createMaster>;

const statusOf = ({ fileSystem }: Master, path: string, call = now) =>
  fileSystem.getStatus(call, at(path), STATUS);

async function names({ fileSystem }: Master, path: string, call = now): Promise<string[]> {
  const found: string[] = [];
  const options = { isRecursive: true, loadMetadata: "once" } as const;
  for await (const batch of fileSystem.listStatus(call, at(path), options))
    found.push(...batch.map((info) => info.path));
  return found;
}

/** Writes a file that only workers have. */
async function writeCached({ fileSystem }: Master, path: string): Promise<void> {
  await fileSystem.createFile(root, at(path), CREATE_FILE);
  await fileSystem.completeFile(root, at(path), COMPLETE);
}

test("a file that changed in the store becomes a new file, and keeps its cache settings", async () => {
  const master = createMaster();
  master.put("d/f", "one");
  const before = await statusOf(master, "/d/f");
  const wishes = { ...NO_CHANGE, isPinned: true, replicationMin: 2, isRecursive: false };
  await master.fileSystem.setAttribute(root, at("/d/f"), wishes);
  master.put("d/f", "other");
  const old = await statusOf(master, "/d/f", root);
  assert.equal(old.lengthBytes, 3, "who does not ask for it is served with what is known");
  const after = await statusOf(master, "/d/f");
  assert.equal(after.lengthBytes, 5);
  assert.notEqual(after.id, before.id);
  assert.notEqual(after.blocks[0]?.blockId, before.blocks[0]?.blockId);
  assert.deepEqual([after.isPinned, after.replicationMin], [true, 2]);
  assert.deepEqual(master.removedBlocks, [before.blocks[0]?.blockId]);
  // Another version with the same length.
  master.put("d/f", "third");
  assert.notEqual((await statusOf(master, "/d/f")).id, after.id);
});

test("a new version of a file keeps the ACL of its owner", async () => {
  const master = createMaster();
  master.put("f", "one");
  await statusOf(master, "/f");
  const entry = { type: "NAMED_USER", subject: "ann", bits: 0, isDefault: false } as const;
  const change = { isRecursive: false, action: "MODIFY", entries: [entry] } as const;
  await master.fileSystem.setAcl(root, at("/f"), change);
  const { acl, mode } = await statusOf(master, "/f");
  master.put("f", "other");
  const after = await statusOf(master, "/f");
  assert.deepEqual([after.lengthBytes, after.acl, after.mode], [5, acl, mode]);
});

test("paths that the store lost are removed, unpersisted ones kept, and new ones added", async () => {
  const master = createMaster();
  for (const path of ["a/b/c", "a/b/d/e", "a/f", "g", "kept"]) master.put(path);
  await names(master, "/");
  await writeCached(master, "/a/b/d/here");
  rmSync(join(master.root, "a"), { recursive: true });
  rmSync(join(master.root, "g"));
  master.put("new/x");
  assert.deepEqual(await names(master, "/"), [
    ...["/a", "/a/b", "/a/b/d", "/a/b/d/here", "/kept", "/new", "/new/x"],
  ]);
  // Also when only the file itself is queried.
  rmSync(join(master.root, "kept"));
  assert.equal(await master.fileSystem.exists(now, at("/kept"), STATUS), false);
  rmSync(join(master.root, "new"), { recursive: true });
  await rejects(statusOf(master, "/new"), "NOT_FOUND");
  await master.fileSystem.remove(root, at("/a"), REMOVE);
  assert.deepEqual(await names(master, "/"), []);
});

test("a directory in the place of a file, and a file in that of a directory", async () => {
  const master = createMaster();
  for (const path of ["one", "two/x/y", "three/x"]) master.put(path);
  await names(master, "/");
  await writeCached(master, "/three/here");
  for (const path of ["one", "two", "three"]) rmSync(join(master.root, path), { recursive: true });
  for (const path of ["one/x", "two", "three"]) master.put(path);
  assert.equal((await statusOf(master, "/one/x")).isDirectory, false);
  assert.equal((await statusOf(master, "/two")).isDirectory, false);
  assert.deepEqual(await names(master, "/"), ["/one", "/one/x", "/three", "/three/here", "/two"]);
});

test("a store is not asked within the interval, and once after it", async () => {
  const master = createMaster();
  const call = { ...root, syncIntervalMs: 60_000 };
  master.put("d/f");
  await names(master, "/", call);
  const calls = master.ufs.calls.length;
  master.put("d/g");
  master.world.pass(59_000);
  assert.deepEqual(await names(master, "/d", call), ["/d/f"]);
  await statusOf(master, "/d/f", call);
  assert.equal(master.ufs.calls.length, calls);
  master.world.pass(2000);
  assert.deepEqual(await names(master, "/d", call), ["/d/f", "/d/g"]);
  const again = master.ufs.calls.length;
  await names(master, "/d", call);
  await statusOf(master, "/d/g", call);
  assert.equal(master.ufs.calls.length, again);
});

test("a call never gets an answer of the store that is older than the call", async () => {
  const master = createMaster();
  master.put("d/f");
  await names(master, "/d");
  const releases: (() => void)[] = [];
  const listDirectory = master.ufs.list.bind(master.ufs);
  master.ufs.list = async (path) => {
    const answer = await listDirectory(path);
    if (path.endsWith("/d"))
      await new Promise<void>((resolve) => {
        releases.push(resolve);
      });
    return answer;
  };
  const first = names(master, "/d");
  await until(() => releases.length > 0);
  master.put("d/g");
  const second = names(master, "/d");
  const third = names(master, "/d");
  master.ufs.list = listDirectory;
  releases[0]?.();
  await first;
  assert.deepEqual(await second, ["/d/f", "/d/g"]);
  assert.deepEqual(await third, ["/d/f", "/d/g"]);
});

test("an outdated answer of the store neither removes nor restores files", async () => {
  const master = createMaster();
  const { fileSystem, ufs } = master;
  master.put("d/removed");
  await names(master, "/d");
  await writeCached(master, "/d/persisted");
  const listDirectory = ufs.list.bind(ufs);
  ufs.list = async (path) => {
    const answer = await listDirectory(path);
    ufs.list = listDirectory;
    await fileSystem.remove(root, at("/d/removed"), REMOVE);
    master.put("d/persisted");
    await fileSystem.setAttribute(root, at("/d/persisted"), {
      ...NO_CHANGE,
      isPersisted: true,
      isRecursive: false,
    });
    return answer;
  };
  assert.deepEqual(await names(master, "/d"), ["/d/persisted"]);
});

test("an unreachable store is reported once; calls get cached metadata, or an error if they require current", async () => {
  const master = createMaster();
  master.put("d/f");
  await names(master, "/");
  master.ufs.before = () => {
    throw new RockpoolError("UNAVAILABLE", "The store is away", "");
  };
  assert.deepEqual(await names(master, "/"), ["/d", "/d/f"]);
  assert.equal((await statusOf(master, "/d/f")).name, "f");
  const failures = () => master.events.filter(({ kind }) => kind === "syncFailed");
  assert.equal(failures().length, 1);
  // Reported even when other paths of the store work.
  master.ufs.before = (call) => {
    if (call.endsWith("/d/f")) throw new RockpoolError("UNAVAILABLE", "The store is away", "");
  };
  for (const path of ["/d", "/d/f", "/d", "/d/f"]) await statusOf(master, path);
  assert.equal(failures().length, 1);
  master.world.pass(60_000);
  await statusOf(master, "/d/f");
  assert.equal(failures().length, 2);
  master.ufs.before = () => {
    throw new RockpoolError("UNAVAILABLE", "The store is away", "");
  };
  await rejects(list(master, "/", { loadMetadata: "always" }), "UNAVAILABLE");
  // Clients retry for some time, but not for minutes.
  master.world.pass(DOWN_AFTER_MS);
  await rejects(
    list(master, "/", { loadMetadata: "always" }),
    "DEADLINE_EXCEEDED",
    /is away .*15 s/,
  );
  master.ufs.before = () => {};
  rmSync(join(master.root, "d"), { recursive: true });
  assert.deepEqual(await names(master, "/"), []);
});

test("calls wait for a slow store only while it answers for its root", async () => {
  const master = createMaster();
  master.put("f");
  const { ufs, world } = master;
  let isMute = false;
  let answer = () => {};
  ufs.before = async (call) => {
    if (!isMute && !call.startsWith("list")) return;
    await new Promise<void>((resolve) => {
      answer = resolve;
    });
  };
  const silenceAfter = async (calls: number) => {
    await until(() => ufs.calls.length === calls);
    world.pass(SILENCE_MAX_MS);
  };
  const slow = list(master, "/", { loadMetadata: "always" });
  await silenceAfter(1);
  await until(() => ufs.calls.length === 2);
  answer();
  assert.deepEqual(await slow, ["/f"]);
  isMute = true;
  const mute = rejects(list(master, "/", { loadMetadata: "always" }), "UNAVAILABLE", /not answer/);
  await silenceAfter(3);
  await silenceAfter(4);
  await mute;
});

for (const isRootBack of [true, false])
  test(`a silent store is waited for once, and asked again ${isRootBack ? "when its root answers" : "after half a minute"}`, async () => {
    const master = createMaster();
    for (const path of ["f", "g"]) master.put(path);
    await names(master, "/");
    const { ufs, world } = master;
    const held: (() => void)[] = [];
    ufs.before = () => new Promise<void>((resolve) => void held.push(resolve));
    const slow = statusOf(master, "/f");
    for (const count of [1, 2]) {
      await until(() => held.length === count);
      world.pass(SILENCE_MAX_MS);
    }
    assert.equal((await slow).lengthBytes, 1);
    master.put("g", "other");
    const lengthOf = async () => (await statusOf(master, "/g")).lengthBytes;
    assert.equal(await lengthOf(), 1);
    ufs.before = () => {};
    if (isRootBack) for (const release of held) release();
    else world.pass(HALF_OPEN_MS);
    while (isRootBack && (await lengthOf()) === 1)
      await new Promise((resolve) => setImmediate(resolve));
    assert.equal(await lengthOf(), 5);
  });

test("the first call after a store is back asks it, also if no call came in between", async () => {
  const master = createMaster();
  const { ufs, world } = master;
  master.put("f");
  await names(master, "/");
  master.put("f", "other");
  ufs.before = async () => {
    await new Promise(setImmediate);
    world.pass(SILENCE_MAX_MS / 2);
    ufs.before = () => {};
    throw new RockpoolError("UNAVAILABLE", "The connection broke");
  };
  assert.equal((await statusOf(master, "/f")).lengthBytes, 1);
  world.pass(SILENCE_MAX_MS);
  await new Promise(setImmediate);
  await until(() => ufs.workingCount === 0);
  assert.equal((await statusOf(master, "/f")).lengthBytes, 5);
});

test("mount points stay when the parent's store lacks them, or their own root is missing", async () => {
  const master = createMaster();
  const { fileSystem } = master;
  const other = newFolder();
  master.put("a/f");
  await names(master, "/");
  const options = { isReadOnly: false, isShared: false, properties: new Map(), isRemount: false };
  await fileSystem.mount(root, at("/a/m"), { ...options, ufsUri: other });
  mkdirSync(join(other, "d"));
  writeFileSync(join(other, "d/f"), "x");
  rmSync(join(master.root, "a"), { recursive: true });
  const all = ["/a", "/a/m", "/a/m/d", "/a/m/d/f"];
  assert.deepEqual(await names(master, "/"), all);
  renameSync(other, `${other}.away`);
  assert.deepEqual(await names(master, "/"), all);
  assert.equal((await statusOf(master, "/a/m/d/f")).name, "f");
  assert.match(JSON.stringify(master.events.at(-1)), /mounted at \/a\/m, is not there/);
  renameSync(`${other}.away`, other);
  rmSync(join(other, "d"), { recursive: true });
  assert.deepEqual(await names(master, "/a/m"), []);
});

test("createFile checks whether the store has the path by now", async () => {
  const master = createMaster();
  master.put("d/f");
  await names(master, "/d");
  master.put("d/g");
  await rejects(master.fileSystem.createFile(now, at("/d/g"), CREATE_FILE), "ALREADY_EXISTS");
});

test("thousands of missing files are removed in entries of limited size", async () => {
  const master = createMaster();
  for (let i = 0; i < 1200; i++) master.put(`d/${i}`);
  await names(master, "/");
  const { length } = master.journal.log;
  rmSync(join(master.root, "d"), { recursive: true });
  assert.deepEqual(await names(master, "/"), []);
  assert.equal(master.journal.log.length - length, 4);
});

test("files that are created in a directory while it is being removed stay", async () => {
  const master = createMaster();
  const { fileSystem, ufs } = master;
  master.put("d/sub/f");
  master.put("d/g");
  await names(master, "/");
  rmSync(join(master.root, "d"), { recursive: true });
  const listDirectory = ufs.list.bind(ufs);
  ufs.list = async (path) => {
    const answer = await listDirectory(path);
    ufs.list = listDirectory;
    await fileSystem.createFile(root, at("/d/new"), CREATE_FILE);
    master.put("d/new");
    const written = { ...COMPLETE, ufsLengthBytes: 1 };
    await fileSystem.completeFile(root, at("/d/new"), written);
    return answer;
  };
  const { id } = await statusOf(master, "/d", root);
  assert.deepEqual(await names(master, "/"), ["/d", "/d/new"]);
  assert.equal((await statusOf(master, "/d")).id, id);
});

test("a directory with constant writes is still compared", async () => {
  const master = createMaster();
  const { fileSystem, ufs } = master;
  for (const path of ["d/e/f", "d/gone", "d/moved"]) master.put(path);
  await names(master, "/");
  let release = () => {};
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  ufs.before = (call) => (/^(setMode|rename|remove)/.test(call) ? held : undefined);
  const below = fileSystem.setAttribute(root, at("/d/e/f"), { ...NO_CHANGE, mode: 0o600 });
  const moving = fileSystem.rename(root, at("/d/moved"), at("/d/there"), { isOverwrite: false });
  await until(() => ufs.calls.some((call) => call.startsWith("rename")));
  rmSync(join(master.root, "d/gone"));
  master.put("d/new");
  assert.equal((await statusOf(master, "/d")).isDirectory, true);
  assert.deepEqual(await names(master, "/d"), ["/d/e", "/d/e/f", "/d/moved", "/d/new"]);
  release();
  await Promise.all([below, moving]);
  assert.deepEqual(await names(master, "/d"), ["/d/e", "/d/e/f", "/d/new", "/d/there"]);
});

test("other waiting calls do not prolong the wait for an unreachable store", async () => {
  const master = createMaster();
  master.put("d/f");
  await names(master, "/");
  const { length } = master.ufs.calls;
  master.ufs.before = async () => {
    await new Promise((resolve) => setImmediate(resolve));
    throw new RockpoolError("UNAVAILABLE", "The store is away", "");
  };
  const first = statusOf(master, "/d/f");
  await until(() => master.ufs.calls.length > length);
  await Promise.all(Array.from({ length: 20 }, () => statusOf(master, "/d/f")));
  await first;
  assert.equal(master.ufs.calls.length - length, 2);
});

test("a file that changed in S3 keeps its owner and mode, which S3 does not store", async (t) => {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  const ufs = new S3UnderFileSystem("/", { ...s3.options, owner: "rockpool" });
  const { fileSystem } = createMasterFixture({ ufs, rootUfsUri: "s3://bucket/" });
  s3.put("f", "text");
  const before = await fileSystem.getStatus(now, at("/f"), STATUS);
  assert.equal(before.owner, "rockpool");
  await fileSystem.setAttribute(root, at("/f"), { ...NO_CHANGE, owner: "alice", mode: 0o640 });
  s3.etag = "of a copy";
  const after = await fileSystem.getStatus(now, at("/f"), STATUS);
  assert.notEqual(after.id, before.id);
  assert.deepEqual([after.owner, after.mode], ["alice", 0o640]);
});

test("a file that was renamed in S3 is the same file, although it has another etag", async (t) => {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  s3.hasEtagsByKey = true;
  s3.put("f", "one");
  const ufs = new S3UnderFileSystem("/", s3.options);
  const { fileSystem } = createMasterFixture({ ufs, rootUfsUri: "s3://bucket/" });
  const status = (path: string, call: Call) => fileSystem.getStatus(call, at(path), STATUS);
  const { id } = await status("/f", now);
  const xattr = { strategy: "UNION_REPLACE", xattr: { color: Buffer.from("red") } } as const;
  await fileSystem.setAttribute(root, at("/f"), {
    ...{ ...NO_CHANGE, isRecursive: false, ttlMs: 3_600_000, xattr },
  });
  await fileSystem.rename(root, at("/f"), at("/g"), { isOverwrite: false });
  const after = await status("/g", now);
  assert.deepEqual([after.id, after.ttlMs], [id, 3_600_000]);
  assert.equal(Buffer.from(after.xattr["color"] ?? []).toString(), "red");
  s3.put("g", "theirs");
  assert.notEqual((await status("/g", now)).id, id);
});

test("files with long fingerprints are removed too", async () => {
  const master = createMaster();
  const contentHash = "long".repeat(50_000);
  for (const path of ["/d/1", "/d/2", "/d/3", "/d/4", "/d/5", "/d/6"]) {
    await master.fileSystem.createFile(root, at(path), CREATE_FILE);
    const written = { ...COMPLETE, ufsLengthBytes: 1, contentHash };
    await master.fileSystem.completeFile(root, at(path), written);
  }
  assert.deepEqual(await list(master, "/", { loadMetadata: "always" }), []);
});

test("directories on later pages are compared too", async () => {
  const master = createMaster();
  for (let i = 0; i < 1100; i++) master.put(`a/${i}`);
  master.put("b/1");
  await names(master, "/");
  master.put("b/2");
  const options = { isRecursive: true, loadMetadata: "once", prefix: "", batchSize: 900 } as const;
  const pageAfter = (offset: ListOffset) =>
    master.fileSystem.listStatusPartial(now, at("/"), { ...options, offset });
  const first = await pageAfter({ kind: "start" });
  const last = first.fileInfos.at(-1)?.path.slice(1) ?? "";
  const second = await pageAfter({ kind: "afterName", name: last });
  assert.equal(first.isTruncated, true);
  assert.equal(first.fileInfos.length + second.fileInfos.length, 1104);
  assert.equal(second.fileInfos.at(-1)?.path, "/b/2");
});

test("constant creation of files does not hide changes by others", async () => {
  const master = createMaster();
  const { ufs } = master;
  for (const path of ["d/changed", "d/gone"]) master.put(path);
  await names(master, "/");
  const listDirectory = ufs.list.bind(ufs);
  let made = 0;
  ufs.list = async (path) => {
    const answer = await listDirectory(path);
    await writeCached(master, `/d/here-${made++}`);
    return answer;
  };
  master.put("d/changed", "longer");
  master.put("d/new");
  rmSync(join(master.root, "d/gone"));
  const found = await names(master, "/d", now);
  assert.deepEqual(found, ["/d/changed", "/d/here-0", "/d/new"]);
  assert.equal((await statusOf(master, "/d/changed", root)).lengthBytes, 6);
});

test("a folder that does not exist yet is not cached as empty for ever", async () => {
  const master = createMaster();
  rmSync(master.root, { recursive: true });
  assert.deepEqual(await names(master, "/", root), []);
  master.put("d/f");
  assert.deepEqual(await names(master, "/", root), ["/d", "/d/f"]);
});

test("a refused removal does not compare the directory", async () => {
  const master = createMaster();
  master.put("d/e/f");
  await names(master, "/");
  const { length } = master.ufs.calls;
  const removal = { isRecursive: false, isAlluxioOnly: false };
  const stranger = { ...now, principal: ALICE };
  await rejects(master.fileSystem.remove(stranger, at("/d/e"), removal), "PERMISSION_DENIED");
  assert.deepEqual(
    master.ufs.calls.slice(length).filter((call) => call.startsWith("list")),
    [],
  );
  rmSync(join(master.root, "d/e/f"));
  await master.fileSystem.remove(now, at("/d/e"), removal);
});

test("files stay when the disk of their store is unmounted and its empty folder remains", async () => {
  const master = createMaster();
  master.put("d/f");
  const all = ["/d", "/d/f"];
  assert.deepEqual(await names(master, "/"), all);
  renameSync(master.root, `${master.root}.disk`);
  mkdirSync(master.root);
  master.ufs.mountPoint = "/";
  assert.deepEqual(await names(master, "/"), all);
  assert.equal((await statusOf(master, "/d/f")).name, "f");
  assert.match(JSON.stringify(master.events.at(-1)), /the disk of .* is not there/);
  // The same disk is emptied.
  master.ufs.mountPoint = null;
  assert.deepEqual(await names(master, "/"), []);
});

for (const isFolderLeft of [false, true])
  test(`a first listing or look fails while its store's ${isFolderLeft ? "disk" : "folder"} is away`, async () => {
    const master = createMaster();
    master.put("d/e/f");
    assert.deepEqual(await list(master, "/"), ["/d"]);
    renameSync(master.root, `${master.root}.away`);
    if (isFolderLeft) {
      mkdirSync(master.root);
      master.ufs.mountPoint = "/";
    }
    for (const path of ["/d", "/d/e"])
      await rejects(list(master, path), "UNAVAILABLE", /not there/);
    await rejects(list(master, "/other"), "NOT_FOUND");
    const { fileSystem } = master;
    for (const ask of [
      () => statusOf(master, "/d/e/f", root),
      () => fileSystem.exists(root, at("/d/e"), STATUS),
      () => fileSystem.remove(root, at("/d/e"), REMOVE),
    ])
      await rejects(ask(), "UNAVAILABLE", /not there/);
    await rejects(statusOf(master, "/other", root), "NOT_FOUND");
    rmSync(master.root, { recursive: true, force: true });
    renameSync(`${master.root}.away`, master.root);
    master.ufs.mountPoint = null;
    await rejects(list(master, "/d/other"), "NOT_FOUND");
    assert.deepEqual(await list(master, "/d/e"), ["/d/e/f"]);
  });

test("the root is empty while the folder of its store is not made yet", async () => {
  const master = createMaster();
  rmSync(master.root, { recursive: true });
  await rejects(list(master, "/d"), "NOT_FOUND");
  assert.deepEqual(await list(master, "/"), []);
});

test("the first listing of the root fails while its folder, which had files, is away", async () => {
  const master = createMaster();
  master.put("f");
  await master.ufs.status(join(master.root, "f"));
  renameSync(master.root, `${master.root}.away`);
  await rejects(list(master, "/"), "UNAVAILABLE", /not there/);
});

test("a file that was listed while it was empty is compared when it is opened", async () => {
  const master = createMaster();
  const open = () => master.fileSystem.getStatus(root, at("/f"), { ...STATUS, accessBits: 4 });
  master.put("f", "");
  const { id } = await statusOf(master, "/f", root);
  master.put("copy", "");
  renameSync(join(master.root, "copy"), join(master.root, "f"));
  assert.equal((await open()).id, id, "another empty version changes nothing");
  master.put("f", "grown");
  master.ufs.before = () => {
    throw new RockpoolError("UNAVAILABLE", "The store is away");
  };
  assert.equal((await open()).id, id, "it is served as known");
  master.ufs.before = () => {};
  assert.equal((await statusOf(master, "/f", root)).lengthBytes, 0);
  assert.equal((await open()).lengthBytes, 5);
  master.ufs.calls.length = 0;
  await open();
  assert.deepEqual(master.ufs.calls, []);
});

test("a directory that others have removed is made again, although it may exist", async () => {
  const master = createMaster();
  const options = { ...CREATE_DIRECTORY, allowExists: true, isPersisted: true };
  await master.fileSystem.createDirectory(now, at("/d"), options);
  rmSync(join(master.root, "d"), { recursive: true });
  await master.fileSystem.createDirectory(now, at("/d"), options);
  assert.equal(existsSync(join(master.root, "d")), true);
});

test("files of others below an unpersisted directory are found by name, and by a sync", async () => {
  const master = createMaster();
  for (const top of ["a", "b"]) {
    await writeCached(master, `/${top}/sub/ours`);
    master.put(`${top}/sub/theirs`);
  }
  assert.equal((await statusOf(master, "/a/sub/theirs", root)).lengthBytes, 1);
  assert.deepEqual(await names(master, "/b/sub"), ["/b/sub/ours", "/b/sub/theirs"]);
});

test("a write with a sync interval notices a file in the place of a directory above it", async () => {
  const master = createMaster();
  master.put("a/b/old");
  await names(master, "/");
  rmSync(join(master.root, "a"), { recursive: true });
  master.put("a");
  const created = master.fileSystem.createFile(now, at("/a/b/new"), CREATE_FILE);
  await assert.rejects(created, { reason: "PARENT_IS_FILE" });
});
