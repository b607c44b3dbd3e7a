/**
 * Answers the kernel's requests from the cluster.
 * @module
 */

import { randomBytes } from "node:crypto";
import { constants } from "node:os";
import { invariant } from "../../base/common/invariant.ts";
import type { FileStatus } from "../../client/file_status.ts";
import type { UserClients } from "../../client/user_clients.ts";
import { lengthOfAll, Payload } from "../../data_plane/payload.ts";
import { Cluster } from "./cluster.ts";
import { OpenFiles } from "./files/open_files.ts";
import { Passthrough, type PassthroughOptions } from "./files/passthrough.ts";
import { ReadBudgets } from "./files/read_budget.ts";
import type { Spool } from "./files/scratch.ts";
import type { Accounts } from "./host/accounts.ts";
import { Identities } from "./host/identities.ts";
import {
  attributesAnswer,
  countAnswer,
  createdAnswer,
  type Entry,
  entryAnswer,
  headerOf,
  initAnswer,
  lockAnswer,
  openedAnswer,
  statisticsAnswer,
  statusAnswer,
} from "./kernel/answer.ts";
import type { KernelCache } from "./kernel/device.ts";
import { answering, type ErrnoName, FuseError, fuseErrorOf } from "./kernel/errno.ts";
import { TRANSFER_BYTES_MAX } from "./kernel/protocol.ts";
import type { FuseRequest, Operation, OperationOf } from "./kernel/request.ts";
import type { Actor } from "./names/addressing.ts";
import { Directories } from "./names/directories.ts";
import { type Node, Nodes } from "./names/nodes.ts";
import { Retries } from "./names/retries.ts";
import { type Known, View } from "./names/view.ts";
import { isSupportedXattr, Xattrs } from "./names/xattrs.ts";
import { NO_RECORDER, ONLY, type Recorder, type SavedState, singleRow } from "./recovery/rows.ts";
import { Space } from "./space.ts";
import { Tree } from "./tree.ts";

/** The header of an answer, and pieces of its body that are sent from where they are. */
export type Answer = {
  readonly header: Uint8Array;
  /** The receiver releases them. */
  readonly pieces?: readonly Payload[];
  /** Releases the node or handle that it gives out, if the kernel no longer waits for it. */
  readonly undo?: () => void;
};
/**
 * A whole message, the pieces of a body, or plain success. Errors that come with every new file are
 * results too, since throwing one costs more than such a request.
 */
// biome-ignore lint/suspicious/noConfusingVoidType: it is the result of functions that return nothing
type Result = Answer | Uint8Array | readonly Payload[] | ErrnoName | void;

export type MountEvent =
  /** Changes of a file have not reached the cluster. */
  | { readonly kind: "writeLost"; readonly path: string; readonly error: unknown }
  | { readonly kind: "sessionExpired"; readonly lostLockCount: number }
  | { readonly kind: "requestFailed"; readonly operation: string; readonly error: unknown };

export type MountParts = {
  /** The mounted directory. */
  readonly root: FileStatus;
  readonly clients: UserClients;
  /** The user that runs the mount. */
  readonly ownUser: string;
  /** All programs act as that user. */
  readonly squashesUsers?: boolean;
  /** Open directories are not followed out of the mounted one. */
  readonly isConfined?: boolean;
  readonly accounts: Accounts;
  readonly spool: Spool;
  readonly kernel: KernelCache;
  /** How long names and attributes are cached. */
  readonly validMs: number;
  /** Other hosts see a slowly growing file after this time; default: 5 s. */
  readonly commitIntervalMs?: number;
  readonly streams?: boolean;
  /** Left out: all reads come as requests. */
  readonly passthrough?: PassthroughOptions | undefined;
  /** The process's budget for buffers. */
  readonly memoryBytes?: number;
  readonly session: { readonly label: string; readonly timeoutMs: number };
  readonly onEvent: (event: MountEvent) => void;
  /** For a mount that outlives its process. */
  readonly recorder?: Recorder | undefined;
};

/** Failures that programs cause all the time. Others are worth a line in the log. */
const EXPECTED = new Set([
  ...["ENOENT", "EEXIST", "EACCES", "EPERM", "ENODATA", "ENOTEMPTY", "EXDEV", "ENOSYS"],
  ...["EOPNOTSUPP", "EINTR", "ENAMETOOLONG", "ESTALE", "EBADF", "EBUSY", "ERANGE", "EINVAL"],
  ...["ENOTCONN", "EAGAIN", "ENOTDIR"],
]);

/** Requests whose change the masters must recognize when the kernel resends them. */
const CHANGES: ReadonlySet<Operation["kind"]> = new Set([
  "create",
  "makeDirectory",
  "makeFile",
  "makeSymbolicLink",
  "link",
  "unlink",
  "removeDirectory",
  "rename",
  "setAttributes",
]);

/** Requests that may change the used space. Since Linux 5.16, only writers are flushed. */
const CHANGES_OF_SPACE: ReadonlySet<Operation["kind"]> = new Set([
  "flush",
  "fsync",
  "unlink",
  "rename",
  "setAttributes",
]);

/** How far the kernel may read ahead; it takes the least of this and its own limit. */
const READAHEAD_BYTES = 8 * TRANSFER_BYTES_MAX;

export class MountedFiles {
  readonly #view: View;
  readonly #abilities: { readonly streams: boolean; readonly hasPassthrough: boolean };
  readonly #files: OpenFiles;
  readonly #tree: Tree;
  readonly #directories: Directories;
  readonly #xattrs: Xattrs;
  readonly #space: Space;
  readonly #identities: Identities;
  readonly #retries: Retries;
  readonly #onEvent: MountParts["onEvent"];
  /** Requests that wait for a lock. */
  readonly #waits = new Map<number, AbortController>();
  #isClosed = false;
  /** Null for a mount that ends with its process. */
  readonly #id: bigint | null;

  private constructor(parts: MountParts, id: bigint | null) {
    const { root, recorder = NO_RECORDER } = parts;
    this.#id = id;
    this.#retries = new Retries(recorder);
    if (id !== null)
      recorder.register(
        "mount",
        singleRow(() => ({ id, root, retries: this.#retries.save() })),
      );
    const { accounts, spool, onEvent, commitIntervalMs = 5000 } = parts;
    const cluster: Cluster = new Cluster(
      parts.clients,
      parts.ownUser,
      {
        openFiles: () => this.#files.statuses(),
        onExpired: () =>
          onEvent({ kind: "sessionExpired", lostLockCount: cluster.lockHolders.size }),
        ...parts.session,
      },
      recorder,
    );
    const nodes = new Nodes(root, recorder);
    const kernel = nodes.watching(parts.kernel);
    const view = new View(cluster, nodes, this.#retries, accounts, kernel, parts);
    this.#view = view;
    const { streams = false, passthrough } = parts;
    this.#abilities = { streams, hasPassthrough: passthrough !== undefined };
    this.#files = new OpenFiles(
      {
        view,
        spool,
        kernel,
        recorder,
        commitIntervalMs,
        readBudgets: new ReadBudgets(parts.memoryBytes),
        streams,
        passthrough: passthrough === undefined ? null : new Passthrough(passthrough),
      },
      (path, error) => onEvent({ kind: "writeLost", path, error }),
    );
    this.#directories = new Directories(view, recorder);
    this.#tree = new Tree(view, this.#files, this.#directories);
    this.#xattrs = new Xattrs(view, (node) => this.#files.sendDeferred(node));
    this.#space = new Space(cluster, parts.root.path);
    this.#identities = new Identities(accounts, parts.squashesUsers ? parts.ownUser : null);
    this.#onEvent = onEvent;
  }

  static async open(parts: MountParts): Promise<MountedFiles> {
    const files = new MountedFiles(parts, parts.recorder ? randomBytes(8).readBigInt64LE() : null);
    await files.#view.cluster.session();
    return files;
  }

  /** Rebuilds the state of the previous process, also while no master answers. */
  static async restore(parts: Omit<MountParts, "root">, saved: SavedState): Promise<MountedFiles> {
    const [mount, sessionId] = [saved.mount.rows.get(ONLY), saved.session.rows.get(ONLY)];
    invariant(mount !== undefined && sessionId !== undefined, "a log begins with a snapshot");
    const files = new MountedFiles({ ...parts, root: mount.root }, mount.id);
    files.#view.nodes.restore(saved.nodes, performance.now() + parts.validMs);
    files.#retries.restore(mount.retries ?? []);
    files.#directories.restore(saved);
    await files.#files.restore(saved, () => files.#view.cluster.resume(sessionId));
    return files;
  }

  /** Follows `restore`, once the kernel takes notifications, and before the first request. */
  resume(): void {
    this.#inBackground("resume", this.#files.resume());
  }

  /** Prepares the open files for a handover. @returns functions that undo it */
  suspend(): Promise<(() => void)[]> {
    return this.#files.suspend();
  }

  #inBackground(operation: string, work: Promise<void>): void {
    work.catch((error: unknown) => this.#onEvent({ kind: "requestFailed", operation, error }));
  }

  /**
   * Never rejects. The data of a write is copied before it returns the promise.
   * @returns null for requests that have no answer
   */
  async answer(request: FuseRequest): Promise<Answer | null> {
    const { unique, operation } = request;
    if (operation.kind === "forget") {
      for (const { node, count } of operation.nodes) this.#view.nodes.forget(node, count);
      return null;
    }
    try {
      // The kernel says the same when the process of a mount is gone.
      if (this.#isClosed) throw new FuseError("ENOTCONN");
      const result = (await this.#answer(request)) ?? [];
      if (typeof result === "string")
        return { header: statusAnswer(unique, constants.errno[result]) };
      if (result instanceof Uint8Array) return { header: result };
      if ("header" in result) return result;
      return { header: headerOf(unique, lengthOfAll(result)), pieces: result };
    } catch (error) {
      const { code, errno, cause } = fuseErrorOf(error);
      if (!EXPECTED.has(code))
        this.#onEvent({ kind: "requestFailed", operation: operation.kind, error: cause ?? error });
      return { header: statusAnswer(unique, errno) };
    } finally {
      if (CHANGES_OF_SPACE.has(operation.kind)) this.#space.noteChange();
    }
  }

  pathOf(node: number): string | undefined {
    return this.#view.nodes.pathOf(node);
  }

  /** A signal has come for the program that waits for a request. */
  interrupt(unique: number): void {
    this.#waits.get(unique)?.abort();
  }

  #answer(request: FuseRequest): Result | Promise<Result> {
    const { unique, operation } = request;
    const files = this.#files;
    switch (operation.kind) {
      case "init":
        return initAnswer(
          unique,
          Math.max(operation.readaheadBytes, READAHEAD_BYTES),
          this.#abilities,
        );
      case "read":
        return files.read(operation);
      case "write":
        return files
          .write(operation, unique)
          .then(() => countAnswer(unique, operation.data.length));
      case "allocate":
        return files.allocate(operation);
      case "flush":
        return files.flush(operation, request.pid);
      case "fsync":
        return files.fsync(operation.handle);
      case "release":
        return files.release(operation.handle);
      case "testLock":
        return files.locks
          .test(files.get(operation.handle), operation.lock)
          .then((lock) => lockAnswer(unique, lock));
      case "setLock":
        return this.#setLock(unique, operation);
      case "releaseDirectory":
        return this.#directories.release(operation.handle);
      case "getXattr":
        // The kernel asks for `security.capability` within a write, truncate or chown, so this is
        // not the end of a repeated call. After this error, ls stops asking for its own.
        return isSupportedXattr(operation.name) ? this.#answerAsCaller(request) : "EOPNOTSUPP";
      case "unknown":
        return "ENOSYS"; // Python sends an ioctl with each open
      case "destroy":
        return undefined;
      default:
        return this.#answerAsCaller(request);
    }
  }

  async #setLock(unique: number, { handle, lock, waits }: OperationOf<"setLock">): Promise<void> {
    const wait = waits ? new AbortController() : null;
    if (wait !== null) this.#waits.set(unique, wait);
    try {
      const set = this.#files.locks.set(this.#files.get(handle), lock, wait?.signal ?? null);
      await answering(set, { RESOURCE_EXHAUSTED: "ENOLCK" });
    } finally {
      this.#waits.delete(unique);
    }
  }

  async #answerAsCaller(request: FuseRequest): Promise<Result> {
    const node = this.#view.nodes.get(request.node);
    const identity = await this.#identities.of(request);
    // A resent change may have moved its own nodes.
    const isResent = request.unique < 0;
    const actor = {
      identity,
      pid: request.pid,
      unique: request.unique,
      isRetry: isResent || this.#retries.isRetry(request),
      mayBeRetry: isResent || this.#retries.mayBeRetry(request),
      operationId: this.#operationIdOf(request),
    };
    try {
      const result = await this.#answerAbout(actor, node, request);
      this.#retries.answered(request, node.name, typeof result === "string" ? result : null);
      return result;
    } catch (cause) {
      const error = fuseErrorOf(cause);
      this.#retries.answered(request, node.name, error.code);
      throw error;
    }
  }

  #operationIdOf({ unique, operation }: FuseRequest): Actor["operationId"] {
    if (this.#id === null || !CHANGES.has(operation.kind)) return undefined;
    return { mostSignificantBits: this.#id, leastSignificantBits: BigInt(Math.abs(unique)) };
  }

  #entry(unique: number, entry: Entry | null): Result {
    if (entry === null) return "ENOENT";
    return {
      header: entryAnswer(unique, entry),
      undo: () => this.#view.nodes.forget(entry.node, 1),
    };
  }

  #answerAbout(
    actor: Actor,
    node: Node,
    { unique, operation }: FuseRequest,
  ): Result | Promise<Result> {
    const tree = this.#tree;
    const asEntry = (entry: Entry | null) => this.#entry(unique, entry);
    const asAttributes = (known: Known) => this.#attributes(unique, node, known);
    switch (operation.kind) {
      case "lookup":
        return tree.lookup(actor, node, operation.name).then(asEntry);
      case "getAttributes":
        this.#files.checkLength(operation.handle);
        return this.#view.recent(actor, node).then(asAttributes);
      case "setAttributes":
        return tree.setAttributes(actor, node, operation).then(asAttributes);
      case "makeDirectory":
        return tree.makeDirectory(actor, node, operation).then(asEntry);
      case "makeFile":
        return tree.makeFile(actor, node, operation).then(asEntry);
      case "makeSymbolicLink":
        return tree.makeSymbolicLink(actor, node, operation).then(asEntry);
      case "link":
        return tree.link(actor, node, operation).then(asEntry);
      case "readSymbolicLink":
        return tree.readSymbolicLink(actor, node).then((target) => [Payload.of(target)]);
      case "unlink":
      case "removeDirectory":
        return tree.remove(actor, node, operation);
      case "rename":
        return tree.rename(actor, node, operation);
      case "access":
        return tree.access(actor, node, operation.bits);
      case "open":
        return this.#open(actor, node, operation);
      case "create":
        return this.#create(actor, node, operation);
      case "openDirectory":
        return this.#openDirectory(actor, node);
      case "readDirectory":
        return this.#directories.read(actor, unique, operation);
      case "syncDirectory":
        return this.#files.fsyncDirectory(actor, node);
      case "statistics":
        return this.#space.statistics(actor.identity).then((all) => statisticsAnswer(unique, all));
      case "listXattr":
        return sized(unique, this.#xattrs.list(actor, node), operation.lengthBytes);
      case "getXattr":
        return sized(unique, this.#xattrs.get(actor, node, operation.name), operation.lengthBytes);
      case "setXattr":
        return this.#xattrs.set(actor, node, operation);
      case "removeXattr":
        return this.#xattrs.remove(actor, node, operation.name);
      default:
        return "ENOSYS"; // the kernel does without, and does not ask again
    }
  }

  async #open(actor: Actor, node: Node, request: OperationOf<"open">): Promise<Answer> {
    const { handle, flags, backingId } = await this.#files.open(actor, node, request.flags);
    const undo = () => this.#inBackground("open", this.#files.cancelOpen(handle));
    return { header: openedAnswer(actor.unique, handle, flags, backingId), undo };
  }

  async #create(actor: Actor, parent: Node, request: OperationOf<"create">): Promise<Answer> {
    const { entry, handle, flags, backingId } = await this.#files.create(actor, parent, request);
    const undo = () => {
      this.#view.nodes.forget(entry.node, 1);
      this.#inBackground("create", this.#files.cancelOpen(handle));
    };
    return { header: createdAnswer(actor.unique, entry, handle, flags, backingId), undo };
  }

  async #openDirectory(actor: Actor, node: Node): Promise<Answer> {
    const handle = await this.#directories.open(actor, node);
    const undo = () => this.#directories.release(handle);
    return { header: openedAnswer(actor.unique, handle, 0), undo };
  }

  async #attributes(unique: number, node: Node, known: Known): Promise<Uint8Array> {
    const { attributes, attributesValidMs } = await this.#view.attributesOf(node, known);
    const validMs = this.#files.hasLostWrites(node) ? 0 : attributesValidMs;
    return attributesAnswer(unique, attributes, validMs);
  }

  /** Refuses further requests, ends all opens (see `OpenFiles.close`), and releases all locks. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const wait of this.#waits.values()) wait.abort();
    await this.#files.close();
    await this.#view.cluster.close();
  }
}

/** The answer to a question for text of at most some bytes, or, with 0, for its length. */
async function sized(unique: number, text: Promise<Uint8Array>, lengthBytes: number) {
  const value = await text;
  if (lengthBytes === 0) return countAnswer(unique, value.length);
  if (value.length > lengthBytes) throw new FuseError("ERANGE");
  return [Payload.of(value)];
}
