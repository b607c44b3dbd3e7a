/**
 * Answers the kernel's requests from the cluster.
 * @module
 */
import type { MountEntry } from "../world/mount_table.ts";
import {
  type Attributes,
  attributesAnswer,
  countAnswer,
  createdAnswer,
  entryAnswer,
  headerOf,
  initAnswer,
  openedAnswer,
  statisticsAnswer,
  statusAnswer,
} from "./answer.ts";
import { Directories } from "./directories.ts";
import { FuseError, fuseErrorOf } from "./errno.ts";
import { MissingNames } from "./missing_names.ts";
import type { Node } from "./nodes.ts";
import { type MountEvent, OpenFiles, type UnfinishedNotes } from "./open_files.ts";
import { usesMount } from "./processes.ts";
import { OPEN_MODE, TRANSFER_BYTES_MAX } from "./protocol.ts";
import type { FuseRequest } from "./request.ts";
import type { Spool } from "./scratch.ts";
import { checkStorable } from "./storable_names.ts";
import { Tree } from "./tree.ts";
import type { View } from "./view.ts";
import { Xattrs } from "./xattrs.ts";

/** The header of an answer, and pieces of its body that are sent from where they are. */
export type Answer = { readonly header: Uint8Array; readonly pieces?: readonly Uint8Array[] };

/** Failures that programs cause all the time. Others are worth a line in the log. */
const EXPECTED = new Set([
  ...["ENOENT", "EEXIST", "EACCES", "EPERM", "ENODATA", "ENOTEMPTY", "EXDEV", "ENOSYS"],
  ...["EOPNOTSUPP", "EINTR", "ENAMETOOLONG", "ESTALE", "EBADF", "EBUSY", "ERANGE", "EINVAL"],
  "ENOTCONN",
]);

export class MountedFiles {
  readonly #view: View;
  readonly #files: OpenFiles;
  readonly #tree: Tree;
  readonly #directories: Directories;
  readonly #xattrs: Xattrs;
  readonly #missing: MissingNames;
  readonly #onEvent: (event: MountEvent) => void;
  /** Closes that are under way, for which no program waits. */
  readonly #releases = new Set<Promise<void>>();
  #isClosed = false;

  constructor(
    view: View,
    local: { readonly spool: Spool; readonly unfinished: UnfinishedNotes },
    onEvent: (event: MountEvent) => void,
  ) {
    this.#view = view;
    this.#files = new OpenFiles(view, local, onEvent);
    this.#tree = new Tree(view, this.#files);
    this.#directories = new Directories(view);
    this.#xattrs = new Xattrs(view);
    this.#missing = new MissingNames(view.validMs);
    this.#onEvent = onEvent;
  }

  /**
   * Never rejects. What it needs of the request's data is copied before it returns the promise.
   * @returns null for requests that have no answer
   */
  async answer(request: FuseRequest): Promise<Answer | null> {
    try {
      return await this.#answer(request);
    } catch (error) {
      const { code, errno, cause } = fuseErrorOf(error);
      if (!EXPECTED.has(code)) {
        const { kind } = request.operation;
        this.#onEvent({ kind: "requestFailed", operation: kind, error: cause ?? error });
      }
      return { header: statusAnswer(request.unique, errno) };
    } finally {
      this.#missing.after(request);
    }
  }

  async #answer(request: FuseRequest): Promise<Answer | null> {
    const { unique, operation } = request;
    // The kernel says the same when the process of a mount is gone.
    if (this.#isClosed && operation.kind !== "forget") throw new FuseError("ENOTCONN");
    switch (operation.kind) {
      case "init":
        return { header: initAnswer(unique, Math.max(operation.readaheadBytes, READAHEAD_BYTES)) };
      case "forget":
        for (const { node, count } of operation.nodes) this.#view.nodes.forget(node, count);
        return null;
      case "write": {
        const { handle, offsetBytes, data, isAppended, isMapped } = operation;
        const count = data.length;
        await this.#files.write(handle, offsetBytes, data, { isAppended, isMapped });
        return { header: countAnswer(unique, count) };
      }
      case "read": {
        const { handle, offsetBytes, lengthBytes } = operation;
        const pieces = await this.#files.read(handle, offsetBytes, lengthBytes);
        const bodyBytes = pieces.reduce((sum, piece) => sum + piece.length, 0);
        return { header: headerOf(unique, bodyBytes), pieces };
      }
      case "flush":
        await this.#files.flush(operation.handle, request);
        return done(unique);
      case "fsync":
        await this.#files.fsync(operation.handle);
        return done(unique);
      case "release":
        await this.#release(operation.handle);
        return done(unique);
      case "readDirectory":
        return { header: await this.#directories.read(unique, operation, request) };
      case "releaseDirectory":
        this.#directories.release(operation.handle);
        return done(unique);
      case "destroy":
      case "syncDirectory":
        return done(unique);
      case "unknown":
        // The kernel does without, and does not ask again.
        throw new FuseError("ENOSYS");
      case "link":
        throw new FuseError("EPERM"); // what link(2) says of file systems without hard links
      default:
        return this.#answerAbout(this.#view.nodes.get(request.node), request);
    }
  }

  /** A program no longer waits for a request. After a close, others may write its file. */
  givenUp({ node, operation }: FuseRequest): void {
    if (operation.kind === "flush") this.#view.nodes.get(node).draft?.giveWay();
  }

  #release(handle: number): Promise<void> {
    const release = this.#files.release(handle).finally(() => this.#releases.delete(release));
    this.#releases.add(release);
    return release;
  }

  /** Requests about a node by itself. */
  async #answerAbout(node: Node, request: FuseRequest): Promise<Answer> {
    const { unique, operation } = request;
    const finding = <T>(call: () => Promise<T>) => this.#files.moves.finding(node, call);
    const checkName = (name: string, into = node) => checkStorable(this.#view, into, name, request);
    switch (operation.kind) {
      case "lookup":
        return this.#lookup(node, operation.name, request);
      case "getAttributes": {
        const attributes = await finding(() => this.#tree.attributes(node, request));
        return this.#attributes(request, node, attributes);
      }
      case "setAttributes": {
        const { change, handle } = operation;
        const attributes = await this.#tree.setAttributes(node, change, handle, request);
        return this.#attributes(request, node, attributes);
      }
      case "makeDirectory": {
        const { name, mode } = operation;
        await checkName(name);
        return this.#entry(request, await this.#tree.makeDirectory(node, name, mode, request));
      }
      case "makeFile": {
        const { name, mode } = operation;
        await checkName(name);
        return this.#entry(request, await this.#tree.makeFile(node, name, mode, request));
      }
      case "makeSymbolicLink": {
        const { name, target } = operation;
        await checkName(name);
        return this.#entry(request, await this.#tree.makeSymbolicLink(node, name, target, request));
      }
      case "readSymbolicLink": {
        const target = await this.#tree.readSymbolicLink(node, request);
        return { header: headerOf(unique, target.length), pieces: [target] };
      }
      case "unlink":
        await finding(() => this.#tree.unlink(node, operation.name, request));
        return done(unique);
      case "removeDirectory":
        await this.#tree.removeDirectory(node, operation.name, request);
        return done(unique);
      case "rename":
        await checkName(operation.toName, this.#view.nodes.get(operation.toNode));
        await this.#tree.rename(node, operation, request);
        return done(unique);
      case "open": {
        const open = () => this.#files.open(node, operation.flags, request);
        const writes = (operation.flags & (OPEN_MODE.ACCESS_MASK | OPEN_MODE.TRUNCATE)) !== 0;
        const [handle, flags] = await (writes ? this.#files.moves.opening(node, open) : open());
        return { header: openedAnswer(unique, handle, flags) };
      }
      case "create": {
        await checkName(operation.name);
        const create = () => this.#files.create(node, operation.name, operation, request);
        const made = await this.#files.moves.opening(node, create);
        const entry = await this.#view.entryOf(made.node, made.status);
        return { header: createdAnswer(unique, entry, made.handle, 0) };
      }
      case "openDirectory":
        return { header: openedAnswer(unique, await this.#directories.open(node, request), 0) };
      case "statistics":
        return { header: statisticsAnswer(unique, await this.#tree.statistics(request)) };
      case "access":
        await finding(() => this.#tree.access(node, operation.bits, request));
        return done(unique);
      case "listXattr":
        return sized(unique, await this.#xattrs.list(node, request), operation.lengthBytes);
      case "getXattr": {
        const value = await this.#xattrs.get(node, operation.name, request);
        return sized(unique, value, operation.lengthBytes);
      }
      case "setXattr":
        await this.#xattrs.set(node, operation, request);
        return done(unique);
      case "removeXattr":
        await this.#xattrs.remove(node, operation.name, request);
        return done(unique);
      default:
        throw new FuseError("ENOSYS");
    }
  }

  #lookup(parent: Node, name: string, request: FuseRequest): Promise<Answer> {
    const look = async () => this.#entry(request, await this.#view.lookup(parent, name, request));
    return this.#missing.find(request, name, () => this.#files.moves.finding(parent, look));
  }

  #attributes({ unique }: FuseRequest, node: Node, attributes: Attributes): Answer {
    const { attributesValidMs } = this.#view.validityOf(node);
    return { header: attributesAnswer(unique, attributes, attributesValidMs) };
  }

  async #entry(request: FuseRequest, node: Node): Promise<Answer> {
    const status = await this.#view.statusOf(node, request);
    return { header: entryAnswer(request.unique, await this.#view.entryOf(node, status)) };
  }

  /** Whether a process that has made, emptied or changed a file still has a descriptor. */
  isRewrittenAt(entry: MountEntry): boolean {
    return [...this.#files.rewriterPids].some((pid) => usesMount(pid, entry));
  }

  /** Refuses further requests, and ends all opens; see `OpenFiles.close`. */
  async close(options: { readonly areClosed: boolean }): Promise<void> {
    this.#isClosed = true;
    await this.#files.close(options);
    await Promise.allSettled(this.#releases); // `answer` reports their errors
  }
}

/** How far the kernel may read ahead; it takes the least of this and its own limit. */
const READAHEAD_BYTES = 8 * TRANSFER_BYTES_MAX;

function done(unique: number): Answer {
  return { header: statusAnswer(unique, 0) };
}

/** The answer to a question for text of at most some bytes, or, with 0, for its length. */
function sized(unique: number, value: Uint8Array, lengthBytes: number): Answer {
  if (lengthBytes === 0) return { header: countAnswer(unique, value.length) };
  if (value.length > lengthBytes) throw new FuseError("ERANGE");
  return { header: headerOf(unique, value.length), pieces: [value] };
}
