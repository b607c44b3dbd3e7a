/** Tests what users without permissions for a path can neither do nor find out, by any call. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { COMPLETE, createMaster, rejects, root } from "../leader/ufs_fixture.ts";
import type { ListOffset } from "../model/api.ts";
import {
  ALICE,
  at,
  BOB,
  CREATE_DIRECTORY,
  CREATE_FILE,
  callBy,
  type MasterFixture,
  NO_CHANGE,
  STATUS,
} from "./master_fixture.ts";

const alice = callBy(ALICE);
const bob = callBy(BOB);

/**
 * Creates `/home`, writable for all users, and `/home/alice` with the given mode, two files and a
 * directory.
 */
async function createHomes(mode: number): Promise<MasterFixture> {
  const fixture = createMaster();
  const { fileSystem } = fixture;
  await fileSystem.createDirectory(root, at("/home"), { ...CREATE_DIRECTORY, mode: 0o777 });
  await fileSystem.createDirectory(alice, at("/home/alice"), { ...CREATE_DIRECTORY, mode });
  for (const name of ["a", "b", "sub/c"])
    await fileSystem.createFile(alice, at(`/home/alice/${name}`), CREATE_FILE);
  return fixture;
}

test("a page of a recursive listing does not begin in a directory that the caller may not read", async () => {
  const { fileSystem } = await createHomes(0o700);
  const page = async (call: typeof alice, path: string, offset: ListOffset) => {
    const options = { isRecursive: true, loadMetadata: "once", batchSize: 10, prefix: "" } as const;
    const { fileInfos } = await fileSystem.listStatusPartial(call, at(path), {
      ...options,
      offset,
    });
    return fileInfos.map((info) => info.path);
  };
  const { id } = await fileSystem.getStatus(root, at("/home/alice/a"), STATUS);
  for (const offset of [
    { kind: "afterName", name: "alice/a" },
    { kind: "afterId", id },
  ] as const) {
    const rest = ["/home/alice/b", "/home/alice/sub", "/home/alice/sub/c"];
    assert.deepEqual(await page(alice, "/home", offset), rest);
    assert.deepEqual(await page(bob, "/home", offset), []);
  }
});

test("getFilePath() reveals no names that the caller could not list", async () => {
  // The second mode lets users through who know the name.
  for (const mode of [0o700, 0o711]) {
    const { fileSystem } = await createHomes(mode);
    const { id } = await fileSystem.getStatus(root, at("/home/alice/a"), STATUS);
    assert.equal(await fileSystem.getFilePath(alice, id), "/home/alice/a");
    await rejects(fileSystem.getFilePath(bob, id), "NOT_FOUND", /^inodeId \d+ does not exist$/);
  }
});

test("write permission on a path is not enough to set a TTL that removes it", async () => {
  const { fileSystem } = await createHomes(0o700);
  const ends = (ttlAction: "DELETE" | "FREE") => ({ ...NO_CHANGE, ttlMs: 1, ttlAction });
  // Bob may change entries of /home, but neither those in Alice's directory nor / itself.
  const refused = /Permission denied: user=bob, access=-wx/;
  await rejects(
    fileSystem.setAttribute(bob, at("/home"), ends("DELETE")),
    "PERMISSION_DENIED",
    refused,
  );
  await fileSystem.setAttribute(bob, at("/home"), ends("FREE"));
  const onlyAction = { ...NO_CHANGE, ttlAction: "DELETE" } as const;
  await rejects(
    fileSystem.setAttribute(bob, at("/home"), onlyAction),
    "PERMISSION_DENIED",
    refused,
  );

  await fileSystem.createDirectory(bob, at("/home/open"), { ...CREATE_DIRECTORY, mode: 0o777 });
  await fileSystem.createDirectory(alice, at("/home/open/hers"), CREATE_DIRECTORY);
  await fileSystem.createFile(alice, at("/home/open/hers/f"), { ...CREATE_FILE, mode: 0o666 });
  const carol = callBy({ user: "carol", groups: [], isSuperuser: false });
  for (const path of ["/home/open", "/home/open/hers/f"])
    await rejects(fileSystem.setAttribute(carol, at(path), ends("DELETE")), "PERMISSION_DENIED");
  await fileSystem.setAttribute(bob, at("/home/open"), ends("DELETE"));
  await fileSystem.setAttribute(alice, at("/home/open/hers/f"), ends("DELETE"));
});

test("free() drops no copies of files that the caller may not read", async () => {
  const fixture = await createHomes(0o755);
  const { fileSystem } = fixture;
  const write = async (name: string, mode: number) => {
    const path = at(`/home/shelf/${name}`);
    await fileSystem.createFile(alice, path, { ...CREATE_FILE, mode });
    await fileSystem.completeFile(root, path, {
      ...COMPLETE,
      ufsLengthBytes: 10,
      contentHash: "v1",
    });
  };
  await write("open", 0o644);
  await write("shut", 0o600);
  const free = (call: typeof alice, path: string) =>
    fileSystem.free(call, at(path), { isRecursive: true, isForced: false });
  await rejects(free(bob, "/home/shelf/shut"), "PERMISSION_DENIED");
  await rejects(free(bob, "/home/shelf"), "PERMISSION_DENIED", /path=\/home\/shelf\/shut/);
  assert.deepEqual(fixture.freedBlocks, []);
  await free(bob, "/home/shelf/open");
  await free(alice, "/home/shelf");
  assert.equal(fixture.freedBlocks.length, 3);
});
