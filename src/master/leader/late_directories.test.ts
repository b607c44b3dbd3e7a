/** Directories and modes, when the leader or the store's folder is away in the middle of a call. */
import assert from "node:assert/strict";
import {
  existsSync,
  readdirSync,
  readlinkSync,
  renameSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { test } from "node:test";
import { KnownDisks } from "../../ufs/local/known_disks.ts";
import { LocalUnderFileSystem } from "../../ufs/local/local_ufs.ts";
import {
  at,
  CREATE_DIRECTORY,
  createMasterFixture,
  NO_CHANGE,
  until,
} from "../namespace/master_fixture.ts";
import { createMaster, list, newFolder, REMOVE, root } from "./ufs_fixture.ts";

const HANDLES = "/proc/self/fd";
const skip = !existsSync(HANDLES);
const OWNER = { owner: "", group: "", mode: 0o700 };

function createStore() {
  const folder = newFolder();
  writeFileSync(`${folder}/f`, "x");
  const ufs = new LocalUnderFileSystem(folder, { disks: new KnownDisks(null) });
  return { folder, away: `${folder}-away`, ufs };
}

function isOpen(path: string): boolean {
  return readdirSync(HANDLES).some((fd) => {
    try {
      return readlinkSync(`${HANDLES}/${fd}`) === path;
    } catch {
      return false; // closed meanwhile
    }
  });
}

test("a deposed leader does not make a directory that the next one has removed", async () => {
  const master = createMaster();
  const create = master.ufs.createDirectory.bind(master.ufs);
  const first = { isHeld: false, isReleased: false, isOver: false };
  master.ufs.createDirectory = async (path, options) => {
    if (first.isHeld) return create(path, options);
    first.isHeld = true;
    await until(() => first.isReleased);
    return create(path, options).finally(() => Object.assign(first, { isOver: true }));
  };
  const options = { ...CREATE_DIRECTORY, isPersisted: true };
  const made = master.fileSystem.createDirectory(root, at("/d"), options).catch(() => {}); // its leader is lost
  await until(() => first.isHeld);
  await master.takeOver().fileSystem.remove(root, at("/d"), REMOVE);
  first.isReleased = true;
  await made;
  await until(() => first.isOver);
  assert.deepEqual(readdirSync(master.root), []);
});

test("a folder that is moved away during a change is not taken for a link", { skip }, async () => {
  const { folder, away, ufs } = createStore();
  // The move meets the right moment only in some rounds.
  for (let round = 0; round < 50; round++) {
    let isOver = false;
    const changed = ufs.setMode(`${folder}/f`, 0o600).finally(() => (isOver = true));
    const passing = changed.catch((error) => assert.match(error.status, /NOT_FOUND|UNAVAILABLE/));
    while (!isOver && !isOpen(`${folder}/f`)) await new Promise(setImmediate);
    renameSync(folder, away);
    await passing;
    renameSync(away, folder);
  }
});

test("a directory whose making was cut off is closed to others", { skip }, async () => {
  const { folder, away, ufs } = createStore();
  const confirm = () => renameSync(folder, away);
  await assert.rejects(ufs.createDirectory(`${folder}/d`, { ...OWNER, confirm }));
  assert.equal(statSync(`${away}/d`).mode & 0o777, OWNER.mode);
});

test("a change of mode waits for a folder that is moved away in the middle of it", async () => {
  const { folder, away, ufs } = createStore();
  const master = createMasterFixture({ ufs, rootUfsUri: folder });
  await list(master, "/");
  const setMode = ufs.setMode.bind(ufs);
  ufs.setMode = (path, mode) => {
    ufs.setMode = setMode;
    // The store's last step finds no file, and the next look no folder.
    renameSync(path, `${path}-away`);
    return setMode(path, mode).finally(() => {
      renameSync(`${path}-away`, path);
      renameSync(folder, away);
    });
  };
  const changed = master.fileSystem.setAttribute(root, at("/f"), { ...NO_CHANGE, mode: 0o600 });
  const isDelayed = until(() => master.events.some(({ kind }) => kind === "intentDelayed"));
  await Promise.race([isDelayed, changed.then(() => assert.fail("it counts as done"))]);
  renameSync(away, folder);
  master.world.pass(100);
  await changed;
  assert.equal(statSync(`${folder}/f`).mode & 0o777, 0o600);
});
