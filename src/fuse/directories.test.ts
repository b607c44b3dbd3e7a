import assert from "node:assert/strict";
import { test } from "node:test";
import type { FileStatus } from "../client/file_status.ts";
import type { FileSystem } from "../client/file_system.ts";
import type { UserClients } from "../client/user_clients.ts";
import { RockpoolError } from "../common/errors.ts";
import { ROOT_PATH } from "../common/path.ts";
import type { Accounts } from "./accounts.ts";
import { Directories } from "./directories.ts";
import { Nodes } from "./nodes.ts";
import type { Caller } from "./request.ts";
import { View } from "./view.ts";

const HEADER_BYTES = 16;
const ENTRY_BYTES = 128;
const CALLER = { uid: 0, gid: 0, pid: 1 } as Caller;

const FILE = { isCompleted: true, mode: 0o644, lengthBytes: 0, modifiedMs: 0, accessedMs: 0 };
const statusOf = (name: string, id: number, isDirectory = false) =>
  ({ ...FILE, name, id: BigInt(id), isDirectory, xattr: new Map() }) as unknown as FileStatus;

/** Names and node numbers in the answer to a READDIRPLUS. */
function entriesOf(answer: Uint8Array) {
  const bytes = Buffer.from(answer);
  const entries: { readonly name: string; readonly node: bigint }[] = [];
  for (let at = HEADER_BYTES; at < bytes.length; ) {
    const node = bytes.readBigUInt64LE(at);
    const nameAt = at + ENTRY_BYTES + 24;
    const nameBytes = bytes.readUInt32LE(at + ENTRY_BYTES + 16);
    entries.push({ name: bytes.toString("utf8", nameAt, nameAt + nameBytes), node });
    at = nameAt + Math.ceil(nameBytes / 8) * 8;
  }
  return entries;
}

/** A mount that shows these children of its root. */
function mounted(children: readonly FileStatus[]) {
  const asked = { pages: 0, statuses: 0 };
  const store = { isAway: false, compared: [] as string[] };
  const files = {
    async *listStatus(path: string) {
      if (store.isAway) throw new RockpoolError("UNAVAILABLE", "The store is away");
      store.compared.push(path);
      yield* children;
    },
    pathOf: async () => ROOT_PATH,
    getStatus: async () => {
      asked.statuses += 1;
      return { ...statusOf("", 1, true), path: ROOT_PATH };
    },
    async *listPages(_path: string, { startAfter = "" }) {
      if (store.isAway) throw new RockpoolError("UNAVAILABLE", "The store is away");
      asked.pages += 1;
      const later = children.filter(({ name }) => name > startAfter);
      for (let at = 0; at < later.length; at += 1000) yield later.slice(at, at + 1000);
    },
  } as unknown as FileSystem;
  const clients = {
    use: async <T>(_user: string, work: (files: FileSystem) => Promise<T>) => work(files),
  } as UserClients;
  const ids = { nameOf: async () => "root", idOf: () => 0 };
  const accounts = { users: ids, groups: ids } as unknown as Accounts;
  const nodes = new Nodes(ROOT_PATH, statusOf("", 1, true));
  const view = new View({ nodes, clients, accounts, ownUser: "root", validMs: 60_000 });
  return { asked, store, nodes, view, directories: new Directories(view) };
}

test("a directory that is listed again and again is asked for once, until the mount changes something", async () => {
  const children = [statusOf("a", 2), statusOf("b", 3)];
  const { asked, nodes, view, directories } = mounted(children);
  const names = async (caller = CALLER, isRewound = false) => {
    const handle = await directories.open(nodes.root, caller);
    const wanted = { kind: "readDirectory", handle, isPlus: true, lengthBytes: 4096 } as const;
    let answer = await directories.read(1, { ...wanted, offset: 0 }, caller);
    if (isRewound) answer = await directories.read(1, { ...wanted, offset: 0 }, caller);
    const entries = entriesOf(answer);
    await directories.read(1, { ...wanted, offset: entries.length }, caller);
    directories.release(handle);
    return entries.map(({ name }) => name).filter((name) => !name.startsWith("."));
  };
  for (let round = 0; round < 3; round++) assert.deepEqual(await names(), ["a", "b"]);
  assert.deepEqual(asked, { pages: 1, statuses: 1 });
  children.push(statusOf("c", 4));
  view.changed(nodes.root);
  assert.deepEqual(await names(), ["a", "b", "c"]);
  children.push(statusOf("d", 5));
  // Others may see less, and who begins anew wants to see more.
  assert.deepEqual(await names({ ...CALLER, uid: 7 }), ["a", "b", "c", "d"]);
  children.push(statusOf("e", 6));
  assert.deepEqual(await names({ ...CALLER, uid: 7 }, true), ["a", "b", "c", "d", "e"]);
});

test("a tree that cannot be compared for a move fails to open, and only once", async () => {
  const { store, nodes, view, directories } = mounted([]);
  store.isAway = true;
  view.copiedTrees.note(nodes.root, CALLER);
  await assert.rejects(directories.open(nodes.root, CALLER), { code: "EIO" });
  await directories.open(nodes.root, CALLER);
});

test("a directory that was opened early shows what the mount has changed until it is read", async () => {
  const children = [statusOf("a", 2)];
  const { nodes, view, directories } = mounted(children);
  const read = async (handle: number) => {
    const wanted = { kind: "readDirectory", handle, isPlus: true, lengthBytes: 4096 } as const;
    return entriesOf(await directories.read(1, { ...wanted, offset: 0 }, CALLER)).length;
  };
  const first = await directories.open(nodes.root, CALLER);
  assert.equal(await read(first), 3);
  directories.release(first);
  const early = await directories.open(nodes.root, CALLER);
  children.push(statusOf("b", 3));
  view.changed(nodes.root);
  assert.equal(await read(early), 4);
});

test("a listing that is used again tells no length that is older than the last one", async () => {
  const growing = { ...statusOf("a", 2), isCompleted: false };
  const { nodes, view, directories } = mounted([growing]);
  const read = async () => {
    const handle = await directories.open(nodes.root, CALLER);
    const wanted = { kind: "readDirectory", handle, isPlus: true, lengthBytes: 4096 } as const;
    const answer = await directories.read(1, { ...wanted, offset: 0 }, CALLER);
    directories.release(handle);
    return entriesOf(answer).at(-1);
  };
  assert.notEqual((await read())?.node, 0n);
  const node = nodes.root.children.get("a");
  assert.ok(node);
  view.learn(node, { ...growing, isCompleted: true, lengthBytes: 100 }, CALLER, view.changeCount);
  // Without a node, the kernel asks for the file.
  assert.equal((await read())?.node, 0n);
});

test("a listing of any length tells the status of each file, page by page", async () => {
  const children = Array.from({ length: 2500 }, (_, at) => statusOf(`f${10_000 + at}`, at + 2));
  const { asked, nodes, directories } = mounted(children);
  const handle = await directories.open(nodes.root, CALLER);

  const seen: string[] = [];
  let answerCount = 0;
  for (let offset = 0; ; ) {
    const wanted = { kind: "readDirectory", handle, offset, isPlus: true } as const;
    const answer = await directories.read(1, { ...wanted, lengthBytes: 1_048_576 }, CALLER);
    const entries = entriesOf(answer);
    if (entries.length === 0) break;
    answerCount += 1;
    offset += entries.length;
    for (const { name, node } of entries.filter(({ name: each }) => !each.startsWith("."))) {
      assert.equal(BigInt(nodes.root.children.get(name)?.id ?? 0), node);
      seen.push(name);
    }
  }
  assert.deepEqual(
    seen,
    children.map(({ name }) => name),
  );
  assert.equal(asked.pages, 3);
  assert.equal(answerCount, 3, "an answer does not wait for the next page");
});

test("a program whose listing has failed cannot open the directory the next time", async () => {
  const { store, nodes, directories } = mounted([statusOf("a", 2)]);
  const handle = await directories.open(nodes.root, CALLER);
  store.isAway = true;
  const wanted = { kind: "readDirectory", handle, isPlus: true, lengthBytes: 4096 } as const;
  await assert.rejects(directories.read(1, { ...wanted, offset: 0 }, CALLER), { code: "EIO" });
  directories.release(handle);
  store.isAway = false;
  await directories.open(nodes.root, { ...CALLER, pid: 2 });
  await assert.rejects(directories.open(nodes.root, CALLER), { code: "EIO" });
  await directories.open(nodes.root, CALLER);
});

test("a listing that is under way does not bring a removed name back", async () => {
  const { nodes, view, directories } = mounted([statusOf("a", 2), statusOf("b", 3)]);
  const handle = await directories.open(nodes.root, CALLER);
  const wanted = { kind: "readDirectory", handle, isPlus: true, lengthBytes: 200 } as const;
  await directories.read(1, { ...wanted, offset: 2 }, CALLER);
  view.changed(nodes.root); // by the removal of b
  const answer = await directories.read(1, { ...wanted, offset: 3 }, CALLER);
  assert.deepEqual(entriesOf(answer), [{ name: "b", node: 0n }]);
});
