import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import {
  type AclAction,
  type AclEntry,
  aclEntryText,
  allAclEntries,
  parseAclEntries,
} from "../../base/common/acl.ts";
import { isRockpoolError, type StatusName } from "../../base/common/errors.ts";
import { LocalUnderFileSystem } from "../../ufs/local/local_ufs.ts";
import { backupOf, MemoryFile } from "../backup/backup_fixture.ts";
import { Restorer } from "../backup/restorer.ts";
import { COMPLETE } from "../leader/ufs_fixture.ts";
import type { Principal } from "../model/api.ts";
import {
  ALICE,
  at,
  BOB,
  CREATE_DIRECTORY,
  CREATE_FILE,
  callBy,
  createMasterFixture,
  LIST,
  type MasterFixture,
  NO_CHANGE,
  ROOT_USER,
  STATUS,
} from "../namespace/master_fixture.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-acl-"));
after(() => rmSync(folder, { recursive: true, force: true }));
let made = 0;

function createMaster(options: { readonly awaitsRestore?: boolean } = {}) {
  const root = join(folder, `ufs-${made++}`);
  mkdirSync(root);
  const ufs = new LocalUnderFileSystem(root);
  return { root, ...createMasterFixture({ ufs, rootUfsUri: root, ...options }) };
}
type Master = Pick<MasterFixture, "fileSystem">;

const root = callBy(ROOT_USER);
const CAROL: Principal = { user: "carol", groups: ["ops"], isSuperuser: false };

function entriesOf(action: AclAction, text: string): readonly AclEntry[] {
  const options = { hasBits: action !== "REMOVE", isDefault: false };
  return text === "" ? [] : parseAclEntries(text, options);
}

async function setfacl(
  { fileSystem }: Master,
  path: string,
  action: AclAction,
  text = "",
  { by = ROOT_USER, isRecursive = false } = {},
): Promise<void> {
  const entries = entriesOf(action, text);
  await fileSystem.setAcl(callBy(by), at(path), { action, entries, isRecursive });
}

async function getfacl({ fileSystem }: Master, path: string): Promise<string> {
  const info = await fileSystem.getStatus(root, at(path), STATUS);
  return allAclEntries(info).map(aclEntryText).join(",");
}

async function mayRead({ fileSystem }: Master, principal: Principal, path: string) {
  try {
    await fileSystem.checkAccess(callBy(principal), at(path), 4);
    return true;
  } catch (error) {
    if (isRockpoolError(error, "PERMISSION_DENIED")) return false;
    throw error;
  }
}

async function rejects(work: Promise<unknown>, status: StatusName, message: RegExp) {
  await assert.rejects(work, (error: unknown) => {
    assert.ok(isRockpoolError(error, status), String(error));
    assert.match(error.message, message);
    return true;
  });
}

test("an ACL can grant what the mode denies, and deny what it grants", async () => {
  const master = createMaster();
  const { fileSystem } = master;
  await fileSystem.createDirectory(root, at("/d"), { ...CREATE_DIRECTORY, mode: 0o700 });
  await fileSystem.createFile(root, at("/d/f"), { ...CREATE_FILE, mode: 0o640 });
  assert.equal(await mayRead(master, BOB, "/d/f"), false);
  await setfacl(master, "/d/f", "MODIFY", "user:bob:r--");
  assert.equal(await mayRead(master, BOB, "/d/f"), false, "the directory is closed to him");
  await setfacl(master, "/d", "MODIFY", "user:bob:--x,group:ops:--x");
  assert.equal(await mayRead(master, BOB, "/d/f"), true);
  assert.equal(await mayRead(master, CAROL, "/d/f"), false);
  await setfacl(master, "/d/f", "MODIFY", "group:ops:r--");
  assert.equal(await mayRead(master, CAROL, "/d/f"), true);
  // The entry of a user has priority over those of his groups and of others.
  await setfacl(master, "/d/f", "MODIFY", "user:bob:---,group:staff:r--,other::r--");
  assert.equal(await mayRead(master, BOB, "/d/f"), false);
  await rejects(
    fileSystem.checkAccess(callBy(BOB), at("/d/f"), 4),
    "PERMISSION_DENIED",
    /inode mode=rw-r--r--\+$/,
  );
  await fileSystem.createFile(root, at("/open"), CREATE_FILE);
  await setfacl(master, "/open", "MODIFY", "user:alice:r--");
  await fileSystem.setAttribute(root, at("/open"), { ...NO_CHANGE, mode: 0o600 });
  assert.equal(await mayRead(master, ALICE, "/open"), false, "chmod shuts out everybody else");
  assert.equal(
    await getfacl(master, "/open"),
    "user::rw-,group::---,other::---,user:alice:r--,mask::---",
  );
});

test("setAcl() is allowed for the owner and the superuser, and refuses invalid changes", async () => {
  const master = createMaster();
  const { fileSystem } = master;
  await fileSystem.createDirectory(root, at("/home"), { ...CREATE_DIRECTORY, mode: 0o777 });
  await fileSystem.createFile(callBy(ALICE), at("/home/f"), CREATE_FILE);
  await setfacl(master, "/home/f", "MODIFY", "user:bob:rwx", { by: ALICE });
  await rejects(
    setfacl(master, "/home/f", "REMOVE_ALL", "", { by: BOB }),
    "PERMISSION_DENIED",
    /user=bob is not the owner of path=\/home\/f/,
  );
  await rejects(
    setfacl(master, "/home/f", "MODIFY", "default:user:bob:rwx", { by: ALICE }),
    "INVALID_ARGUMENT",
    /\/home\/f is a file, and cannot have a default ACL/,
  );
  await rejects(setfacl(master, "/home/f", "REMOVE", "mask"), "INVALID_ARGUMENT", /mask/);
  await rejects(setfacl(master, "/no", "REMOVE_ALL"), "NOT_FOUND", /"\/no" does not exist/);
  assert.equal(
    await getfacl(master, "/home/f"),
    "user::rw-,group::r--,other::r--,user:bob:rwx,mask::rwx",
  );
});

test("everything created in a directory inherits its default ACL", async () => {
  const master = createMaster();
  const { fileSystem } = master;
  await fileSystem.createDirectory(root, at("/d"), { ...CREATE_DIRECTORY, isPersisted: true });
  await setfacl(master, "/d", "MODIFY", "default:user:bob:rwx,default:other::---");
  const inherited =
    "default:user::rwx,default:group::r-x,default:other::---,default:user:bob:rwx,default:mask::rwx";
  assert.equal(await getfacl(master, "/d"), `user::rwx,group::r-x,other::r-x,${inherited}`);
  // Missing parents that are created inherit it too.
  await fileSystem.createFile(callBy(ROOT_USER), at("/d/a/f"), CREATE_FILE);
  assert.equal(
    await getfacl(master, "/d/a"),
    `user::rwx,group::r-x,other::---,user:bob:rwx,mask::r-x,${inherited}`,
  );
  assert.equal(
    await getfacl(master, "/d/a/f"),
    "user::rw-,group::r-x,other::---,user:bob:rwx,mask::r--",
  );
  const { owner } = await fileSystem.getStatus(root, at("/d/a/f"), STATUS);
  assert.equal(owner, "root");
  // Of entries loaded from the under store, directories keep their mode, and files get the default
  // ACL.
  mkdirSync(join(master.root, "d/there"), { mode: 0o755 });
  writeFileSync(join(master.root, "d/there/f"), "x", { mode: 0o644 });
  assert.equal(
    await getfacl(master, "/d/there/f"),
    "user::rwx,group::r-x,other::---,user:bob:rwx,mask::rwx",
  );
  assert.equal(
    await getfacl(master, "/d/there"),
    `user::rwx,group::r-x,other::r-x,user:bob:rwx,mask::rwx,${inherited}`,
  );
  // A moved file does not inherit it.
  await fileSystem.createFile(root, at("/plain"), CREATE_FILE);
  await fileSystem.rename(root, at("/plain"), at("/d/plain"), { isOverwrite: false });
  assert.equal(await getfacl(master, "/d/plain"), "user::rw-,group::r--,other::r--");
  await fileSystem.rename(root, at("/d/a"), at("/a"), { isOverwrite: false });
  assert.match(await getfacl(master, "/a/f"), /user:bob:rwx/);
});

test("setAcl() of a tree changes all inodes, and default entries only directories", async () => {
  const master = createMaster();
  const { fileSystem } = master;
  for (const path of ["/d/a/f", "/d/g", "/e"])
    await fileSystem.createFile(root, at(path), CREATE_FILE);
  const text = "user:bob:r-x,default:user:bob:r-x";
  await setfacl(master, "/d", "MODIFY", text, { isRecursive: true });
  const named = async () => {
    const found: string[] = [];
    for await (const batch of fileSystem.listStatus(root, at("/"), { ...LIST, isRecursive: true }))
      for (const { path, acl, defaultAcl } of batch)
        if (acl.length > 0) found.push(`${path}${defaultAcl === null ? "" : " default"}`);
    return found;
  };
  assert.deepEqual(await named(), ["/d default", "/d/a default", "/d/a/f", "/d/g"]);
  await setfacl(master, "/d", "REMOVE_DEFAULT", "", { isRecursive: true });
  assert.deepEqual(await named(), ["/d", "/d/a", "/d/a/f", "/d/g"]);
  await setfacl(master, "/d", "REMOVE_ALL", "", { isRecursive: true });
  assert.deepEqual(await named(), []);
});

test("changes of the mode by an ACL go to the under store", async () => {
  const master = createMaster();
  const persisted = { ...CREATE_DIRECTORY, isPersisted: true };
  await master.fileSystem.createDirectory(root, at("/d"), persisted);
  const modeThere = () => statSync(join(master.root, "d")).mode & 0o777;
  await setfacl(master, "/d", "MODIFY", "user:bob:rwx");
  assert.equal(modeThere(), 0o755);
  await setfacl(master, "/d", "MODIFY", "group::rwx,other::---");
  assert.equal(modeThere(), 0o770);
});

test("ACLs survive a change of leaders, and backup and restore", async () => {
  const master = createMaster();
  await master.fileSystem.createDirectory(root, at("/d"), CREATE_DIRECTORY);
  await master.fileSystem.createFile(root, at("/d/f"), CREATE_FILE);
  await master.fileSystem.completeFile(root, at("/d/f"), COMPLETE);
  await setfacl(master, "/d/f", "MODIFY", "user:bob:r--,group:ops:-w-");
  await setfacl(master, "/d", "MODIFY", "default:group:ops:rwx");
  const paths = ["/d", "/d/f"];
  const lists = (of: Master) => Promise.all(paths.map((path) => getfacl(of, path)));
  const before = await lists(master);
  assert.match(before.join(), /default:group:ops:rwx.*user:bob:r--/);
  const next = master.takeOver();
  assert.deepEqual(await lists(next), before);

  const file = new MemoryFile();
  await backupOf(next.state, file);
  const restored = createMaster({ awaitsRestore: true });
  await new Restorer({ ...restored, onRestored: () => restored.restored() }).restore(file);
  assert.deepEqual(await lists(restored), before);
});
