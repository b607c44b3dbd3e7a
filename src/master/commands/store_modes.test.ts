import assert from "node:assert/strict";
import { chmodSync, existsSync, mkdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { UfsKeys } from "../../base/conf/ufs_keys.ts";
import { LocalUnderFileSystem } from "../../ufs/local/local_ufs.ts";
import { list, newFolder, REMOVE, rejects, root } from "../leader/ufs_fixture.ts";
import type { MountOptions } from "../model/api.ts";
import { READ, WRITE } from "../model/permissions.ts";
import { modeUnder, sharingOf } from "../model/shared_modes.ts";
import {
  ALICE,
  at,
  CREATE_DIRECTORY,
  callBy,
  createMasterFixture,
  NO_CHANGE,
  STATUS,
} from "../namespace/master_fixture.ts";

const alice = callBy(ALICE);
const FOR_READING = { properties: new Map([[UfsKeys.sharedReading.key, "true"]]) };

/** A store `home/project`, to be mounted at /m. @param modes by path; folders end with a slash */
function setUp(modes: Readonly<Record<string, number>>) {
  const [rootUfsUri, home] = [newFolder(), newFolder()];
  const store = join(home, "project");
  const chmod = (path: string, mode: number) => chmodSync(join(store, path), mode);
  for (const [path, mode] of Object.entries({ "./": 0o755, "../": 0o755, ...modes })) {
    const isFolder = path.endsWith("/");
    mkdirSync(isFolder ? join(store, path) : dirname(join(store, path)), { recursive: true });
    if (!isFolder) writeFileSync(join(store, path), "bytes");
    chmod(path, mode);
  }
  const openUfs = (uri: string) => new LocalUnderFileSystem(uri);
  const master = createMasterFixture({ ufs: openUfs(rootUfsUri), openUfs, rootUfsUri });
  const { fileSystem } = master;
  const mount = (options: Partial<MountOptions> = {}) =>
    fileSystem.mount(root, at("/m"), {
      ...{ ufsUri: store, isRemount: false, isReadOnly: false, isShared: false },
      ...{ properties: new Map(), ...options },
    });
  const may = (accessBits: number) => (path: string) =>
    fileSystem.getStatus(alice, at(path), { ...STATUS, accessBits }).then(
      () => true,
      (error: unknown) => rejects(Promise.reject(error), "PERMISSION_DENIED").then(() => false),
    );
  const sync = (path = "/m", isRecursive = true) =>
    list(master, path, { isRecursive, loadMetadata: "always" });
  const statusOf = (path: string) => fileSystem.getStatus(root, at(path), STATUS);
  return { fileSystem, store, chmod, mount, sync, statusOf, reads: may(READ), writes: may(WRITE) };
}

test("a mount point is as open as the folders above its store", async () => {
  for (const [homeMode, mode] of [
    [0o755, 0o755],
    [0o711, 0o755],
    [0o750, 0o750],
    [0o705, 0o700],
    [0o700, 0o700],
  ] as const) {
    const { mount, statusOf, reads } = setUp({ "../": homeMode, notes: 0o644 });
    await mount();
    assert.equal((await statusOf("/m")).mode, mode);
    assert.equal(await reads("/m/notes"), mode === 0o755);
  }
});

test("a link is as open as the folders on the way to its target", async () => {
  const { store, mount, reads, statusOf } = setUp({
    ...{ "closed/d/notes": 0o644, "closed/": 0o700, "open/notes": 0o644, "team/": 0o750 },
    "team/notes": 0o644,
  });
  const links = { file: "closed/d/notes", folder: "closed/d", good: "open/notes" };
  for (const [name, target] of Object.entries({ ...links, "team/own": "notes" }))
    symlinkSync(target, join(store, name));
  await mount();
  assert.deepEqual(
    [await reads("/m/file"), await reads("/m/folder/notes"), await reads("/m/good")],
    [false, false, true],
  );
  assert.equal((await statusOf("/m/team/own")).mode, 0o644, "the namespace checks that folder");
});

for (const closed of ["d/f", "d", ".", ".."])
  test(`a sync follows chmod go-rwx ${closed}, and keeps the file`, async () => {
    const { mount, sync, chmod, reads, statusOf } = setUp({ "d/f": 0o644, "d/": 0o755 });
    await mount();
    for (let round = 0; round < 3; round++) await sync();
    assert.equal(await reads("/m/d/f"), true);
    const { id } = await statusOf("/m/d/f");
    chmod(closed, 0o700);
    await sync();
    assert.equal(await reads("/m/d/f"), false);
    const now = await statusOf("/m/d/f");
    // Its own new ctime may stand for new bytes, too.
    assert.equal(closed === "d/f" ? now.nodeId : now.id, id);
  });

test("the sync of one file or directory follows its own mode", async () => {
  const { mount, sync, chmod, reads } = setUp({ f: 0o644, "d/f": 0o644, "d/": 0o755 });
  await mount();
  await sync();
  chmod("f", 0o600);
  chmod("d", 0o700);
  for (const path of ["/m/f", "/m/d"]) await sync(path, false);
  assert.deepEqual([await reads("/m/f"), await reads("/m/d/f")], [false, false]);
});

test("a sync keeps what was granted or withdrawn in the cluster", async () => {
  const { fileSystem, store, mount, sync, chmod, statusOf } = setUp({ a: 0o600, b: 0o644 });
  await mount();
  const set = (path: string, change: { mode?: number; owner?: string }) =>
    fileSystem.setAttribute(root, at(path), { ...NO_CHANGE, ...change });
  await set("/m/a", { mode: 0o666, owner: "unknown-here" });
  await set("/m/b", { mode: 0o600 });
  chmod("b", 0o755); // as a file system does that keeps no modes
  const directory = { ...CREATE_DIRECTORY, mode: 0o777, isPersisted: true };
  await fileSystem.createDirectory(root, at("/m/x"), directory);
  await sync();
  const found = await Promise.all(["a", "b", "x"].map((name) => statusOf(`/m/${name}`)));
  assert.deepEqual(
    found.map(({ mode }) => mode),
    [0o666, 0o600, 0o777],
  );
  assert.equal(found[0]?.owner, "unknown-here");
  assert.equal(statSync(join(store, "b")).mode & 0o777, 0o755);
});

for (const folder of ["./", "drop/"])
  for (const when of ["loaded", "synced"])
    test(`the sticky bit of ${folder} holds when it is ${when}, and keeps no mount`, async () => {
      const first = when === "loaded" ? 0o1777 : 0o777;
      const { fileSystem, store, mount, sync, chmod } = setUp({
        [`${folder}f`]: 0o666,
        [folder]: first,
      });
      await mount();
      await sync();
      chmod(folder, 0o1777);
      if (when === "synced") await sync();
      const removal = fileSystem.remove(alice, at(join("/m", folder, "f")), REMOVE);
      await rejects(removal, "PERMISSION_DENIED", /sticky/);
      assert.ok(existsSync(join(store, folder, "f")));
      await fileSystem.unmount(root, at("/m"));
    });

test("a mount that is shared for reading opens its folder, but no private file", async () => {
  const modes = { "../": 0o700, "./": 0o700, notes: 0o666, secret: 0o600, "drop/": 0o777 };
  const { mount, sync, reads, writes } = setUp(modes);
  await mount(FOR_READING);
  await sync();
  assert.deepEqual([await reads("/m/notes"), await reads("/m/secret")], [true, false]);
  for (const path of ["/m", "/m/notes", "/m/drop"]) assert.equal(await writes(path), false, path);
});

test("a bucket that is shared for reading lets all read, and only its owner write", () => {
  const properties = [{ name: UfsKeys.sharedReading.key, value: "true" }];
  const sharing = sharingOf({ isShared: false, path: "/m", properties }, true);
  assert.deepEqual([modeUnder(sharing, 0o700), modeUnder(sharing, 0o777)], [0o755, 0o755]);
});

test("a shared mount stays open to all after a sync", async () => {
  const { mount, sync, writes } = setUp({ "../": 0o700, secret: 0o600 });
  await mount({ isShared: true });
  for (let round = 0; round < 2; round++) await sync();
  assert.equal(await writes("/m/secret"), true);
});
