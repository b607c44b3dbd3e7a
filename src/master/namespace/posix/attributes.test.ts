import assert from "node:assert/strict";
import { mkdirSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { instantOf, type PosixAttributes } from "../../../base/common/posix.ts";
import {
  createMaster,
  list,
  persistNext,
  REMOVE,
  root,
  writeAsync,
} from "../../leader/ufs_fixture.ts";
import type { Call } from "../../model/api.ts";
import type { Special } from "../../model/posix/codecs.ts";
import { Principals } from "../groups.ts";
import {
  ALICE,
  at,
  BOB,
  CREATE_DIRECTORY,
  CREATE_FILE,
  callBy,
  NO_CHANGE,
  STATUS,
} from "../master_fixture.ts";

const [alice, bob] = [callBy(ALICE), callBy(BOB)];
const EPERM = { status: "PERMISSION_DENIED", reason: "NOT_PERMITTED" };
const EACCES = { status: "PERMISSION_DENIED", reason: null };
const NODE = {
  mode: 0o644,
  persists: true,
  isThrough: false,
  ttlMs: -1,
  ttlAction: "FREE",
} as const;

function setUp() {
  const master = createMaster();
  const { posix, fileSystem } = master;
  return {
    ...master,
    stat: (path: string) => fileSystem.getStatus(root, at(path), STATUS),
    set: (call: Call, path: string, attributes: PosixAttributes) =>
      posix.setAttributes(call, at(path), attributes),
    mkdir: (call: Call, path: string, mode: number) =>
      posix.makeDirectory(call, at(path), { ...CREATE_DIRECTORY, mode }),
    mknod: (call: Call, path: string, special: Special = { kind: "fifo" }) =>
      posix.makeSpecial(call, at(path), { special, ...NODE }),
  };
}

test("in a sticky directory, only owners remove, rename or overwrite an entry", async () => {
  const { fileSystem, mkdir, mknod } = setUp();
  await mkdir(root, "/open", 0o777);
  await mkdir(root, "/open/tmp", 0o1777);
  const [hers, his] = [at("/open/tmp/a"), at("/open/tmp/b")];
  await mknod(alice, hers);
  await mknod(bob, his);
  const over = { isOverwrite: true };
  await assert.rejects(fileSystem.remove(bob, hers, REMOVE), EPERM);
  await assert.rejects(fileSystem.rename(bob, hers, his, over), EPERM);
  await assert.rejects(fileSystem.rename(bob, his, hers, over), EPERM);
  await assert.rejects(fileSystem.createFile(bob, hers, { ...CREATE_FILE, ...over }), EPERM);
  await assert.rejects(fileSystem.remove(bob, at("/open/tmp"), REMOVE), EPERM);
  await fileSystem.remove(alice, hers, REMOVE);
});

test("a setgid directory passes on its group, and to directories its bit", async () => {
  const { fileSystem, mkdir, set } = setUp();
  await mkdir(root, "/team", 0o2777);
  await set(root, "/team", { group: "staff" });
  const inner = await mkdir(alice, "/team/d", 0o777);
  assert.deepEqual([inner.group, inner.posix?.specialBits], ["staff", 0o2000]);
  for (const [call, bits] of [
    [alice, 0o4000],
    [bob, 0o6000],
  ] as const) {
    const file = await fileSystem.createFile(call, at(`/team/d/${bits}/f`), {
      ...CREATE_FILE,
      mode: 0o6755,
    });
    assert.deepEqual([file.group, file.mode, file.posix?.specialBits], ["staff", 0o755, bits]);
  }
});

test("chown and chmod follow POSIX, and special bits stay out of the store", async () => {
  const master = setUp();
  const { set, stat, fileSystem } = master;
  await writeAsync(master, "/f", [1]);
  await persistNext(master, "x");
  await set(root, "/f", { owner: "bob", group: "wheel" });
  await assert.rejects(set(bob, "/f", { owner: "alice" }), EPERM);
  await assert.rejects(set(bob, "/f", { group: "other" }), EPERM);
  await assert.rejects(set(alice, "/f", { group: "users" }), EPERM);
  const bitsAfter = async (call: Call, attributes: PosixAttributes) =>
    (await set(call, "/f", attributes)).posix?.specialBits;
  assert.equal(await bitsAfter(bob, { mode: 0o6777 }), 0o4000);
  assert.equal(await bitsAfter(bob, { owner: "bob", group: "staff" }), 0);
  assert.equal(await bitsAfter(bob, { mode: 0o6777 }), 0o6000);
  assert.equal(statSync(join(master.root, "f")).mode & 0o7777, 0o777);
  await assert.rejects(set(alice, "/f", { mode: 0o666 }), EPERM);
  assert.equal(await bitsAfter(alice, { mode: 0o777 }), 0, "a writer may clear them");
  await assert.rejects(set(alice, "/f", { mode: 0o6777 }), EPERM);
  await fileSystem.setAttribute(bob, at("/f"), { ...NO_CHANGE, group: "wheel" });
  assert.equal((await stat("/f")).posix?.specialBits, 0, "Alluxio's chgrp takes any group");
});

test("times are set with nanoseconds in one entry; a rename changes only the ctime", async () => {
  const { fileSystem, journal, world, mkdir, mknod, set, stat } = setUp();
  await mkdir(root, "/d", 0o777);
  await mknod(alice, "/d/p");
  const atime = { seconds: -5, nanoseconds: 1 };
  const mtime = { seconds: 2 ** 32, nanoseconds: 999_999_999 };
  await assert.rejects(set(bob, "/d/p", { atime: "now", mtime: "now" }), EACCES);
  await set(alice, "/d/p", { mode: 0o666 });
  await set(bob, "/d/p", { atime: "now", mtime: "now" });
  await assert.rejects(set(bob, "/d/p", { atime, mtime }), EPERM);
  const entries = journal.log.length;
  await set(alice, "/d/p", { atime, mtime, mode: 0o600 });
  assert.equal(journal.log.length, entries + 1);
  await set(root, "/d", { mtime });
  world.pass(5000);
  await fileSystem.rename(alice, at("/d/p"), at("/d/q"), { isOverwrite: false });
  const now = instantOf(world.clock.wallMs());
  const { posix } = await stat("/d/q");
  assert.deepEqual([posix?.atime, posix?.mtime, posix?.ctime], [atime, mtime, now]);
  assert.deepEqual((await stat("/d")).posix?.mtime, now);
});

test("times and links that older mounts kept in extended attributes still count", async () => {
  const master = setUp();
  const { fileSystem, stat } = master;
  await writeAsync(master, "/link", [4]);
  await persistNext(master, "file");
  const xattr = {
    "rockpool.link": Buffer.from("file"),
    "rockpool.times": Buffer.from('{"v":1,"mtime":[7,8],"atime":[9,0]}'),
  };
  await fileSystem.setAttribute(root, at("/link"), {
    ...NO_CHANGE,
    xattr: { strategy: "TRUNCATE", xattr },
  });
  const { posix, blocks } = await stat("/link");
  assert.deepEqual(
    [posix?.type, posix?.mtime, blocks],
    ["symlink", { seconds: 7, nanoseconds: 8 }, []],
  );
  await writeAsync(master, "/file", [50]);
  assert.equal((await stat("/link")).lengthBytes, 50);
  await assert.rejects(
    fileSystem.remove(root, at("/link"), { ...REMOVE, isAlluxioOnly: true }),
    /symbolic-link flag/,
  );
});

test("special files are metadata only, and devices are for the superuser", async () => {
  const master = setUp();
  const { fileSystem, persistQueue, mkdir, mknod, put } = master;
  put("stored");
  await mkdir(root, "/dev", 0o777);
  const device = { kind: "blockDevice", device: 0x102 } as const;
  await assert.rejects(mknod(alice, "/dev/b", device), EPERM);
  const { posix } = await mknod(root, "/dev/b", device);
  assert.deepEqual([posix?.type, posix?.device], ["blockDevice", 0x102]);
  await assert.rejects(
    fileSystem.getStatus(root, at("/dev/b"), { ...STATUS, accessBits: 4 }),
    /special file/,
  );
  await fileSystem.rename(root, at("/dev/b"), at("/stored"), { isOverwrite: true, persists: true });
  assert.deepEqual([readdirSync(master.root), persistQueue.pending(1, null)], [[], []]);
});

test("a directory replaces an empty one only on request, and never a full one", async () => {
  const master = setUp();
  master.put("a/f");
  master.put("full/g");
  mkdirSync(join(master.root, "empty"));
  const rename = (to: string, replacesDirectory: boolean) =>
    master.fileSystem.rename(root, at("/a"), at(to), { isOverwrite: true, replacesDirectory });
  await assert.rejects(rename("/empty", false), { status: "ALREADY_EXISTS" });
  await assert.rejects(rename("/full", true), { reason: "NOT_EMPTY" });
  await rename("/empty", true);
  const paths = await list(master, "/", { isRecursive: true, loadMetadata: "always" });
  assert.deepEqual(paths, ["/empty", "/empty/f", "/full", "/full/g"]);
});

test("an empty directory stays when the store rejects the rename over it", async () => {
  const master = setUp();
  master.put("a/f");
  mkdirSync(join(master.root, "empty"));
  await master.stat("/empty");
  master.ufs.before = (call) => {
    if (call.startsWith("rename")) throw new RockpoolError("PERMISSION_DENIED", "Denied");
  };
  const options = { isOverwrite: true, replacesDirectory: true };
  await assert.rejects(master.fileSystem.rename(root, at("/a"), at("/empty"), options), /Denied/);
  assert.deepEqual(await list(master, "/", { loadMetadata: "always" }), ["/a", "/empty"]);
});

test("claimed groups come first, and make no superuser", async () => {
  const principals = new Principals({ groupsOf: async () => ["users"] }, { superUser: "root" });
  assert.deepEqual(await principals.principalOf("ann", ["4000", "supergroup"]), {
    user: "ann",
    groups: ["4000", "supergroup", "users"],
    isSuperuser: false,
  });
});
