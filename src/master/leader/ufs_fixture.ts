/**
 * For tests: a master with a local under store whose calls a test can record, delay and fail.
 * @module
 */

import assert from "node:assert/strict";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after } from "node:test";
import { conflictPathOf } from "../../base/common/conflict_path.ts";
import { isRockpoolError, type StatusName } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import type { Path } from "../../base/common/path.ts";
import { Accounts } from "../../ufs/local/accounts.ts";
import { KnownDisks } from "../../ufs/local/known_disks.ts";
import { LocalUnderFileSystem } from "../../ufs/local/local_ufs.ts";
import { type MountedUfs, pathWithinStore } from "../../ufs/ufs_uri.ts";
import type {
  Capabilities,
  KnownDirectory,
  RootFolder,
  UfsCreateOptions,
  UfsMoving,
  UfsRemoval,
  UfsReplacing,
  UnderFileSystem,
} from "../../ufs/under_file_system.ts";
import type { ListOptions } from "../model/api.ts";
import { targetOf } from "../model/inode_tree.ts";
import {
  at,
  CREATE_FILE,
  callBy,
  createMasterFixture,
  type FakeWorld,
  LIST,
  type MasterFixture,
  ROOT_USER,
} from "../namespace/master_fixture.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-namespace-"));
chmodSync(folder, 0o755); // or no store in it would be open to other users
after(() => rmSync(folder, { recursive: true, force: true }));
let made = 0;
const accounts = new Accounts();

/** A local store that records its calls; a test can delay them or make them fail. */
export class WatchedUfs implements UnderFileSystem {
  readonly type = "watched";
  readonly capabilities: Capabilities = { root: this, disks: this };
  readonly calls: string[] = [];
  /** Called before each change of the store; may throw or wait. */
  before: (call: string) => Promise<void> | void = () => {};
  findArrived: RootFolder["findArrived"] = async () => null;
  /** Where the disk of the store is mounted; null: at its root. */
  mountPoint: string | null = null;
  /** Calls on which the disk works. A test whose time runs ahead of the disk waits for them. */
  workingCount = 0;
  readonly #inner: LocalUnderFileSystem;

  constructor(root: string) {
    const disks = new KnownDisks(null, {
      mountPointOf: async () => this.mountPoint ?? root,
      deviceOf: async () => (this.mountPoint === null ? 1 : 2),
    });
    this.#inner = new LocalUnderFileSystem(root, { accounts, disks });
  }

  /** Runs when a call has succeeded. */
  after: (call: string) => void = () => {};

  async #run<T>(call: string, work: () => Promise<T>): Promise<T> {
    this.calls.push(call);
    await this.before(call);
    const result = await this.#work(work);
    this.after(call);
    return result;
  }

  async #work<T>(work: () => Promise<T>): Promise<T> {
    this.workingCount += 1;
    try {
      return await work();
    } finally {
      this.workingCount -= 1;
    }
  }

  status(path: string) {
    return this.#run(`status ${path}`, () => this.#inner.status(path));
  }
  list(path: string) {
    return this.#run(`list ${path}`, () => this.#inner.list(path));
  }
  createDirectory(path: string, options: UfsCreateOptions) {
    return this.#run(`mkdir ${path}`, () => this.#inner.createDirectory(path, options));
  }
  create(path: string, options: UfsCreateOptions & UfsReplacing) {
    return this.#run(`create ${path}`, () => this.#inner.create(path, options));
  }
  open(path: string) {
    return this.#inner.open(path);
  }
  rename(from: string, to: string, options?: UfsMoving) {
    return this.#run(`rename ${from} ${to}`, () => this.#inner.rename(from, to, options));
  }
  remove(path: string, isRecursive: boolean, removal?: UfsRemoval) {
    return this.#run(`remove ${path}`, () => this.#inner.remove(path, isRecursive, removal));
  }
  findUnknown(path: string, known: KnownDirectory) {
    return this.#run(`compare ${path}`, () => this.#inner.findUnknown(path, known));
  }
  removeKnown(path: string, known: KnownDirectory) {
    return this.#run(`remove ${path}`, () => this.#inner.removeKnown(path, known));
  }
  setMode(path: string, mode: number) {
    return this.#run(`setMode ${path}`, () => this.#inner.setMode(path, mode));
  }
  setOwner(path: string, owner: string, group: string) {
    return this.#inner.setOwner(path, owner, group);
  }
  missingDisk(path: string) {
    return this.#work(() => this.#inner.missingDisk(path));
  }
  isLink(path: string) {
    return this.#work(() => this.#inner.isLink(path));
  }
  isLinkOutOf(path: string, directory: string) {
    return this.#work(() => this.#inner.isLinkOutOf(path, directory));
  }
  holdsLink(path: string) {
    return this.#work(() => this.#inner.holdsLink(path));
  }
  innerDiskOf(path: string) {
    return this.#inner.innerDiskOf(path);
  }
  knownDisk() {
    return this.#inner.knownDisk();
  }
  async realRoot() {
    return null;
  }
  async expectDisk() {}
  async requireFolder() {}
  async beginAnew() {}
  space() {
    return this.#inner.space();
  }
}

/** Creates an empty folder, which is deleted after the tests. */
export function newFolder(): string {
  const path = join(folder, `ufs-${made++}`);
  mkdirSync(path);
  return path;
}

export function createMaster() {
  const root = newFolder();
  const ufs = new WatchedUfs(root);
  const stores = new Map([[root, ufs]]);
  /** The properties with which each store was last opened, by its root. */
  const opened = new Map<string, ReadonlyMap<string, string> | null>();
  const openUfs: MountedUfs = (rootUri, properties) => {
    const store = stores.get(rootUri) ?? new WatchedUfs(pathWithinStore(rootUri));
    stores.set(rootUri, store);
    opened.set(rootUri, properties);
    return store;
  };
  const put = (path: string, text = "x") => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  const fixture = createMasterFixture({ ufs, openUfs, rootUfsUri: root });
  return { root, ufs, stores, opened, put, ...fixture };
}

export const root = callBy(ROOT_USER);
export const COMPLETE = { ufsLengthBytes: null, isAsyncPersist: false, contentHash: "" };
export const REMOVE = { isRecursive: true, isAlluxioOnly: false };

export async function rejects(work: Promise<unknown>, status: StatusName, message?: RegExp) {
  await assert.rejects(work, (error: unknown) => {
    assert.ok(isRockpoolError(error), String(error));
    assert.equal(error.status, status, error.message);
    if (message !== undefined) assert.match(error.message, message);
    return true;
  });
}

/** Asserts that a persist meets an external file at `path`. @returns our file's conflict name */
export async function movesAside(
  { state }: Pick<MasterFixture, "state">,
  path: string,
  persist: () => Promise<unknown>,
): Promise<Path> {
  const { id } = targetOf(state.view.walk(at(path))) ?? assert.fail(`${path} is missing`);
  await rejects(persist(), "ABORTED", /has got a conflict name/);
  const conflictPath = conflictPathOf(at(path), id);
  assert.equal(state.view.pathOf(id), conflictPath);
  assert.notEqual(state.view.persistRow(id), null, "it stays queued");
  return conflictPath;
}

export async function list(
  { fileSystem }: Pick<MasterFixture, "fileSystem">,
  path: string,
  options: Partial<ListOptions> = {},
) {
  const paths: string[] = [];
  for await (const batch of fileSystem.listStatus(root, at(path), { ...LIST, ...options }))
    for (const info of batch) paths.push(info.path);
  return paths;
}

/** Writes a file with blocks of these lengths that waits to be persisted. */
export async function writeAsync(
  fixture: MasterFixture,
  path: string,
  lengths: readonly number[],
  isOverwrite = false,
) {
  const options = { ...CREATE_FILE, isOverwrite, isAsyncPersist: true };
  await fixture.fileSystem.createFile(root, at(path), options);
  for (const length of lengths)
    await fixture.blockNamespace.commitBlock(
      await fixture.fileSystem.newBlockId(root, at(path)),
      length,
    );
  await fixture.fileSystem.completeFile(root, at(path), { ...COMPLETE, isAsyncPersist: true });
}

/** Begins to append one byte. @returns the command that commits it */
export async function beginAppend({ edits }: Pick<MasterFixture, "edits">, id: InodeId) {
  const { fileId, revision } = await edits.begin(root, {
    kind: "beginEdit",
    fileId: id,
    ifRevision: null,
    truncateBytes: null,
    ranges: [{ offsetBytes: 0, lengthBytes: 1 }],
    isFromEnd: true,
    lengthMinBytes: 0,
  });
  return { kind: "commitEdit", fileId, revision, persistWaitMs: 0 } as const;
}

export async function append(fixture: Pick<MasterFixture, "edits">, id: InodeId): Promise<void> {
  await fixture.edits.commit(root, await beginAppend(fixture, id));
}

/** Waits for the end of a call that asks an absent store again and again. */
export async function ended<T>(world: FakeWorld, work: Promise<T>): Promise<T> {
  let isOver = false;
  const end = () => {
    isOver = true;
  };
  work.then(end, end);
  while (!isOver) {
    await new Promise(setImmediate);
    world.pass(1000);
  }
  return work;
}

/** Persists the next file as a worker does, with this text. */
export async function persistNext(
  fixture: Pick<ReturnType<typeof createMaster>, "persistQueue" | "put" | "root" | "ufs">,
  text: string,
): Promise<void> {
  const [task] = fixture.persistQueue.pending(1, null);
  assert.ok(task !== undefined, "a file waits");
  const { fileId, tempUfsPath } = task;
  fixture.put(tempUfsPath.slice(fixture.root.length + 1), text);
  const { fingerprint: ufsFingerprint = "" } = (await fixture.ufs.status(tempUfsPath)) ?? {};
  const report = { lengthBytes: text.length, ufsFingerprint, tempUfsPath };
  await fixture.persistQueue.persisted(fileId, report);
}

/** Runs a call while clients create files /d/a…, some of which are always on their way. */
export async function whileBusy<T>(
  { journal, fileSystem }: Pick<MasterFixture, "journal" | "fileSystem">,
  call: () => Promise<T>,
): Promise<T> {
  const commit = journal.propose.bind(journal);
  let last: Promise<unknown> = Promise.resolve();
  journal.propose = (payload) => {
    const result = last.then(() => new Promise(setImmediate)).then(() => commit(payload));
    last = result;
    return result;
  };
  let isOver = false;
  let count = 0;
  const write = async () => {
    while (!isOver) await fileSystem.createFile(root, at(`/d/a${count++}`), CREATE_FILE);
  };
  const writers = [write(), write(), write()];
  try {
    return await call();
  } finally {
    isOver = true;
    await Promise.all(writers);
  }
}
