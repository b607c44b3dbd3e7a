/**
 * Tracks which clients write files, so that the incomplete file of a killed client does not occupy
 * its path for ever.
 *
 * Masters get no message when a client is killed, but its connection ends. A file counts as
 * abandoned some time after that. Without a known connection (when this master itself writes the
 * file, or it was created under another leader), it counts as abandoned after a day without
 * requests. While the connection exists, the file is never abandoned, however slowly it grows.
 * Another client may then create the path again, as if it overwrote the file.
 *
 * The leader removes abandoned files, which cannot be read, a day after their client disconnected.
 * Rockpool's clients say regularly which files they write. Alluxio's do not: after a broken
 * connection such a client may fill a block for days without a request to the masters, so its files
 * are removed after a week. The leader never removes files whose client it has not seen, since
 * they may still be open.
 * @module
 */
import { BoundedMap } from "../../../common/bounded_map.ts";

import { isRockpoolError, RockpoolError } from "../../../common/errors.ts";
import { type BlockId, fileIdOfBlock, type InodeId } from "../../../common/ids.ts";
import type { Path } from "../../../common/path.ts";
import { notTheWrittenFile, writtenByOthers } from "../../../common/written_file_error.ts";
import type { JournalSystem } from "../../../journal/api/journal_system.ts";
import type { World } from "../../../world/ports.ts";
import type { ApplyResult } from "../../commands/apply.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import type { Call, CompleteFileOptions, FileSystemMaster } from "../../model/api.ts";
import type { Command, CommandOf } from "../../model/command.ts";
import { blockIdsOf, writtenLengthOf } from "../../model/file_blocks.ts";
import { type FileInode, type Inode, versionsInStore } from "../../model/inode.ts";
import { targetOf } from "../../model/inode_tree.ts";
import type { NamespaceEvent } from "../master_event.ts";
import { type Proposer, SYSTEM } from "../proposer.ts";
import { ContestedPaths } from "./contested_paths.ts";
import { NO_FILE } from "./left_versions.ts";
import { OpenPaths } from "./open_paths.ts";

/** Time after the end of the connection; a client that lost its connection reconnects sooner. */
export const LEFT_MS = 10 * 60_000;
export const SILENT_MS = 24 * 60 * 60_000;
/** The same for a client that never says which file it writes. */
export const MUTE_MS = 7 * SILENT_MS;
/** Interval between searches for files to remove. */
const LOOK_MS = 60_000;
/**
 * Files removed by one journal entry; with the longest paths they take half of its maximum size.
 */
const BATCH = 128;
/**
 * Maximum number of tracked files; the oldest others are treated as created under another leader.
 */
const FILES_MAX = 100_000;
/** The same for the files that one connection has created and not completed. */
const CREATED_MAX = 1000;
/** The name of a copy that Alluxio's job worker writes. It contains the time. */
const TEMPORARY_NAME = /\.alluxio\.0x[0-9A-F]{16}\.tmp$/;

type Sign = {
  readonly atMs: number;
  readonly client: { readonly leftMs: number | null } | null;
  /** The client says which file it writes. */
  readonly isTold: boolean;
};
type Caller = Pick<Call, "client" | "writtenFileId">;
type Moved = { readonly persists: boolean };
type Abandoned = { readonly id: InodeId; readonly path: Path };

export type WritersParts = {
  readonly journal: Pick<JournalSystem<ApplyResult>, "onLeadership">;
  readonly state: MasterState;
  readonly proposer: Pick<Proposer, "propose">;
  readonly world: Pick<World, "clock">;
  readonly onEvent: (event: NamespaceEvent) => void;
};

export class Writers {
  readonly #parts: WritersParts;
  readonly #signs = new BoundedMap<InodeId, Sign>(FILES_MAX);
  /** By connection: the files that it writes, under the paths at which it has created them. */
  #created = new WeakMap<object, BoundedMap<Path, InodeId>>();
  /** Files in `#created` that nobody has completed: a process may use several connections. */
  readonly #unfinished = new BoundedMap<InodeId, true>(FILES_MAX);
  /** Files of ASYNC_THROUGH that are being written. */
  readonly #cachedFirst = new BoundedMap<InodeId, true>(FILES_MAX);
  /** By new file: the moved one that its connection has created at that path, and not closed. */
  readonly #movedBefore = new BoundedMap<InodeId, InodeId>(FILES_MAX);
  /** Open files of temporary names that their writers have renamed, and how. */
  readonly #movedByWriter = new BoundedMap<InodeId, Moved>(FILES_MAX);
  /** How the first client that wrote an incomplete file through this master has named it. */
  readonly #namedBy = new BoundedMap<InodeId, "id" | "path">(FILES_MAX);
  readonly #contested = new ContestedPaths(FILES_MAX);
  #leadsSinceMs: number;
  #lookedMs: number;

  constructor(parts: WritersParts) {
    this.#parts = parts;
    const { journal, state, world } = parts;
    this.#leadsSinceMs = world.clock.monotonicMs();
    this.#lookedMs = this.#leadsSinceMs;
    const open = new OpenPaths(world.clock, FILES_MAX);
    state.onCommands((commands) => {
      for (const command of commands) open.note(command);
    });
    journal.onLeadership(({ kind }) => {
      if (kind !== "gained") return;
      // Earlier requests went to another leader.
      this.#signs.clear();
      this.#created = new WeakMap();
      this.#unfinished.clear();
      this.#contested.clear();
      for (const [path, isContested] of open.entries())
        this.#contested.noteOpen(path, this.idAt(path) ?? NO_FILE, isContested);
      this.#movedBefore.clear();
      this.#movedByWriter.clear();
      this.#leadsSinceMs = world.clock.monotonicMs();
    });
  }

  #fileBeingWritten(path: Path): FileInode | null {
    const { view } = this.#parts.state;
    const target = view.isInitialized() ? targetOf(view.walk(path)) : null;
    return target?.kind === "file" && !target.isCompleted ? target : null;
  }

  /** Whether the under store still has what a file is to replace. */
  isReplacing(id: InodeId): boolean {
    const file = this.#parts.state.view.inode(id);
    return file !== null && versionsInStore(file).length > 0;
  }

  /** Whether the writer of an incomplete file is known to put nothing into the under store. */
  isCachedFirst(id: InodeId): boolean {
    return this.#cachedFirst.get(id) === true;
  }

  noteCachedFirst(id: InodeId): void {
    this.#cachedFirst.set(id, true);
  }

  /** The file that is being written at a path. */
  idAt(path: Path): InodeId | null {
    return this.#fileBeingWritten(path)?.id ?? null;
  }

  #sign(file: FileInode | null, { client, writtenFileId }: Caller, tells = false): void {
    if (file === null) return;
    const atMs = this.#parts.world.clock.monotonicMs();
    const isKnown = this.#signs.get(file.id)?.isTold === true;
    const isTold = tells || isKnown || writtenFileId === file.id;
    this.#signs.set(file.id, { atMs, client: client ?? null, isTold });
  }

  /**
   * Performs a client's request for its file. A refused request does not count as a sign of the
   * client.
   */
  async write<T>(call: Caller, path: Path, ask: () => Promise<T>): Promise<T> {
    const file = this.#fileBeingWritten(path);
    const last = file === null ? undefined : this.#signs.get(file.id);
    // Noted before the call too, so that the file does not count as abandoned during it.
    this.#sign(file, call);
    try {
      return await ask();
    } catch (error) {
      if (file !== null) this.#takeBack(file.id, last);
      throw error;
    }
  }

  /** Notes a client that says which file it writes. */
  stillWrites(call: Caller, path: Path): void {
    const file = this.#fileBeingWritten(path);
    if (file !== null && file.id === call.writtenFileId) this.#sign(file, call);
  }

  noteCreated({ client }: Caller, path: Path, id: InodeId): void {
    if (client === undefined) return;
    const created = this.#created.get(client) ?? new BoundedMap<Path, InodeId>(CREATED_MAX);
    this.#created.set(client, created);
    const before = created.get(path);
    if (before !== undefined && before !== id && this.#stageOf(before) === "open")
      this.#movedBefore.set(id, before);
    created.delete(path);
    created.set(path, id);
    this.#unfinished.set(id, true);
    this.#contested.noteCreated(path, id, client);
  }

  /** Called before a change that may take an open file from its path. */
  noteDisplacing(path: Path): void {
    const id = this.idAt(path);
    if (id !== null && this.#namedBy.get(id) !== "id") this.#contested.noteOpen(path, id);
  }

  noteNamedById(id: InodeId): void {
    if (this.#namedBy.get(id) === undefined) this.#namedBy.set(id, "id");
  }

  /**
   * Called before a client gets a new block. All calls of a file's writer name it in the same way.
   * @throws RockpoolError NOT_FOUND when the block belongs to the file of another client
   */
  noteBlock({ writtenFileId }: Caller, path: Path, blockId: BlockId): void {
    const id = fileIdOfBlock(blockId);
    if (writtenFileId !== undefined) this.noteNamedById(id);
    else if (this.#namedBy.get(id) === "id") throw notTheWrittenFile(path);
    else {
      this.#namedBy.set(id, "path");
      this.#contested.noteOpen(path, id);
    }
  }

  /** @throws RockpoolError ABORTED when another client has got a block of the caller's file */
  requireUnmixed({ writtenFileId: id }: Caller, path: Path): void {
    if (id !== undefined && this.#namedBy.get(id) === "path") throw writtenByOthers(path);
  }

  noteCompleted({ client }: Caller, path: Path, id: InodeId | null): void {
    if (client !== undefined) this.#created.get(client)?.delete(path);
    if (id === null) return;
    this.#unfinished.delete(id);
    this.#contested.noteCompleted(path, id, client);
    this.#cachedFirst.delete(id);
    this.#namedBy.delete(id);
    this.#movedBefore.delete(id);
    this.#movedByWriter.delete(id);
  }

  /** Notes only temporary names: a completion under another one may be for an earlier file. */
  noteRenamed({ client }: Caller, from: Path, to: Path, persists: boolean): void {
    if (client === undefined || !TEMPORARY_NAME.test(from)) return;
    const id = this.#created.get(client)?.get(from);
    if (id !== undefined && this.idAt(to) === id) this.#movedByWriter.set(id, { persists });
  }

  /**
   * Where the file is that a completion under its first name is for; null when it is not followed.
   * Alluxio's job worker renames a copy onto the file that it has removed, and then closes it.
   */
  movedByWriter(
    { writtenFileId: id }: Caller,
    path: Path,
  ): (Moved & { readonly path: Path }) | null {
    const moved = id === undefined ? undefined : this.#movedByWriter.get(id);
    if (id === undefined || moved === undefined || this.idAt(path) !== null) return null;
    const { view } = this.#parts.state;
    const [file, now] = [view.inode(id), view.pathOf(id)];
    if (file?.kind !== "file" || now === null) return null;
    // An empty file has a first block, too, for which its client has not asked.
    const given = this.#namedBy.get(id) === undefined ? [] : blockIdsOf(file);
    return given.every((block) => view.blockRow(block) !== null) ? { ...moved, path: now } : null;
  }

  /** Alluxio's clients commit blocks only when they close the file. */
  #stageOf(id: InodeId): "open" | "closing" | "over" {
    const { view } = this.#parts.state;
    const file = view.inode(id);
    if (file?.kind !== "file" || file.isCompleted || view.pathOf(id) === null) return "over";
    return blockIdsOf(file).some((block) => view.blockRow(block) !== null) ? "closing" : "open";
  }

  /**
   * Whether a contested file of an unknown creator has a block that is not committed. That counts
   * as a lost number elsewhere. Here it may be the sign of a writer who is not done.
   */
  #mayHaveOtherWriter(path: Path): boolean {
    const file = this.#fileBeingWritten(path);
    if (file === null || !this.#contested.isInherited(path, file.id)) return false;
    return blockIdsOf(file).some((block) => this.#parts.state.view.blockRow(block) === null);
  }

  /** As `meant`, also when the connection has created the path again since its file was moved. */
  meantToComplete(given: Call, path: Path): Call {
    if (given.writtenFileId === undefined && this.#mayHaveOtherWriter(path))
      return { ...given, writtenFileId: NO_FILE };
    const call = this.meant(given, path);
    if (given.writtenFileId !== undefined || call.client === undefined) return call;
    const id = this.#created.get(call.client)?.get(path);
    if (id === undefined) return call;
    const moved = this.#movedBefore.get(id);
    if (moved === undefined || this.#stageOf(moved) !== "closing") return call;
    this.#movedBefore.delete(id);
    return { ...call, writtenFileId: moved };
  }

  /**
   * Alluxio's clients name their file by the path at which they created it. A file of another
   * client may be there, or get there before the call's change is applied.
   * @returns the call, with the id of the caller's file if that is known, or one that no file has
   */
  meant(call: Call, path: Path): Call {
    if (call.writtenFileId !== undefined) return call;
    const { client } = call;
    const there = this.idAt(path);
    if (there !== null && client !== undefined && this.#contested.isCreator(path, there, client))
      return { ...call, writtenFileId: there };
    const id = client === undefined ? undefined : this.#created.get(client)?.get(path);
    if (id !== undefined && this.#unfinished.get(id) === true)
      return { ...call, writtenFileId: id };
    if (there === null) return call;
    const isOfOthers =
      this.#namedBy.get(there) === "id" ||
      (client !== undefined && !this.#contested.admits(path, there, client));
    return isOfOthers ? { ...call, writtenFileId: NO_FILE } : call;
  }

  #takeBack(id: InodeId, last: Sign | undefined): void {
    if (last === undefined) this.#signs.delete(id);
    else this.#signs.set(id, last);
  }

  /**
   * Creates a file. `make` gets the abandoned file that the new one replaces; of several concurrent
   * calls, only one gets it.
   * @param tells whether the client will say that it still writes
   */
  async create<T>(
    call: Caller,
    path: Path,
    make: (abandoned: InodeId | null) => Promise<T>,
    tells = false,
  ): Promise<T> {
    const there = this.#fileBeingWritten(path);
    const made =
      there !== null && this.#hasGone(there)
        ? await this.write(call, path, () => make(there.id)) // a refused call does not block others
        : await make(null);
    this.#sign(this.#fileBeingWritten(path), call, tells);
    return made;
  }

  /** Whether an inode is an incomplete file whose writer may still be there. */
  isWritten(inode: Inode | null): boolean {
    return inode?.kind === "file" && !inode.isCompleted && !this.#hasGone(inode);
  }

  #hasGone({ id, createdMs }: FileInode): boolean {
    const { clock } = this.#parts.world;
    const { atMs = this.#leadsSinceMs, client = null } = this.#signs.get(id) ?? {};
    const nowMs = clock.monotonicMs();
    if (client !== null) return client.leftMs !== null && nowMs - client.leftMs >= LEFT_MS;
    return Math.min(nowMs - atMs, clock.wallMs() - createdMs) >= SILENT_MS;
  }

  /** The files to remove now. Forgets files that are no longer being written. */
  #abandoned(): readonly Abandoned[] {
    const { view } = this.#parts.state;
    if (view.rules() < 1) return [];
    const found: Abandoned[] = [];
    const nowMs = this.#parts.world.clock.monotonicMs();
    for (const [id, { client, isTold }] of this.#signs.entries()) {
      const file = view.inode(id);
      const path = file?.kind === "file" && !file.isCompleted ? view.pathOf(id) : null;
      if (file?.kind !== "file" || path === null) this.#signs.delete(id);
      else if (client !== null && client.leftMs !== null) {
        const patienceMs = isTold ? SILENT_MS : MUTE_MS;
        if (nowMs - client.leftMs >= patienceMs) found.push({ id, path });
      }
    }
    return found;
  }

  /** Must be called regularly while this master leads: removes abandoned files. */
  async removeAbandoned(): Promise<void> {
    const { state, proposer, world, onEvent } = this.#parts;
    const nowMs = world.clock.monotonicMs();
    if (nowMs - this.#lookedMs < LOOK_MS) return;
    this.#lookedMs = nowMs;
    const abandoned = this.#abandoned();
    for (let at = 0; at < abandoned.length; at += BATCH) {
      const ended = abandoned.slice(at, at + BATCH);
      await proposer.propose(SYSTEM, { kind: "removeAbandoned", ended });
      for (const { id, path } of ended)
        if (state.view.pathOf(id) === null) onEvent({ kind: "abandonedRemoved", path });
    }
  }
}

/** Limits a change to the file that the client writes, if it says which. */
export function byWriter(
  { view }: Pick<MasterState, "view">,
  { writtenFileId }: Call,
  change: CommandOf<"newBlock" | "completeFile" | "remove" | "createFile" | "replaceFile">,
): Command {
  if (writtenFileId === undefined || view.rules() < 1) return change;
  return { kind: "byWriter", fileId: writtenFileId, change };
}

type Finish = CommandOf<"finishFile">;
type Finishing = Pick<Finish, "lastBlock" | "place"> & {
  readonly isFromStart: boolean | undefined;
};

/**
 * The command that completes a file, if wanted together with its last block and its name.
 * @throws RockpoolError INVALID_ARGUMENT when the client does not say which file it writes
 */
export function completionBy(
  state: Pick<MasterState, "view">,
  call: Call,
  completion: Finish["completion"],
  { lastBlock, place, isFromStart = false }: Finishing,
): Command {
  // A partly cached file keeps its id only by `finishFile`.
  const keepsPart = isFromStart && completion.ufsLengthBytes !== null && state.view.rules() >= 9;
  if (lastBlock === null && place === null && !keepsPart)
    return byWriter(state, call, { kind: "completeFile", ...completion });
  const { writtenFileId: fileId } = call;
  if (fileId !== undefined) return { kind: "finishFile", fileId, completion, lastBlock, place };
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `The completion of ${completion.path} does not say which file is written`,
    "Send the id of the file, too",
  );
}

/**
 * Whether the blocks of an incomplete file have fewer bytes than its client has written. A block
 * whose commit the journal has forgotten would count as a lost number, and be left out.
 */
export function lacksBytes(
  view: MasterState["view"],
  { writtenFileId }: Call,
  { writtenBytes, lastBlock }: CompleteFileOptions,
): boolean {
  if (writtenFileId === undefined || writtenBytes === undefined) return false;
  const file = view.inode(writtenFileId);
  if (file?.kind !== "file" || file.isCompleted) return false;
  const lengthOf = (id: BlockId) => writtenLengthOf(view, id, lastBlock) ?? 0;
  return blockIdsOf(file).reduce((sum, id) => sum + lengthOf(id), 0) < writtenBytes;
}

/** Makes a master track clients that write, and let others replace abandoned files. */
export function noticeWriters(
  master: Pick<
    FileSystemMaster,
    "createFile" | "newBlockId" | "completeFile" | "getStatus" | "rename" | "remove"
  >,
  writers: Writers,
): void {
  const createFile = master.createFile.bind(master);
  const newBlockId = master.newBlockId.bind(master);
  const completeFile = master.completeFile.bind(master);
  const getStatus = master.getStatus.bind(master);
  const rename = master.rename.bind(master);
  const remove = master.remove.bind(master);
  master.remove = (call, path, options) => {
    if (call.writtenFileId === undefined) writers.noteDisplacing(path);
    return remove(call, path, options);
  };
  master.rename = async (call, from, to, options) => {
    writers.noteDisplacing(from);
    if (options.isOverwrite) writers.noteDisplacing(to);
    await rename(call, from, to, options);
    writers.noteRenamed(call, from, to, options.persists === true);
  };
  master.getStatus = (call, path, options) => {
    if (call.writtenFileId !== undefined) writers.stillWrites(call, path);
    return getStatus(call, path, options);
  };
  master.createFile = async (call, path, options) => {
    const make = async (abandoned: InodeId | null) => {
      // It may hide an older file, which only an overwrite may take.
      const isFree = abandoned !== null && !writers.isReplacing(abandoned);
      if (!isFree || options.isOverwrite) return createFile(call, path, options);
      try {
        // Its writer may come back and complete it at this moment.
        const instead = { ...call, writtenFileId: abandoned };
        return await createFile(instead, path, { ...options, isOverwrite: true });
      } catch (error) {
        if (!isRockpoolError(error, "NOT_FOUND")) throw error;
        return createFile(call, path, options); // it was removed, moved or replaced
      }
    };
    writers.noteDisplacing(path);
    const created = await writers.create(call, path, make, options.tellsOfWriting);
    if (options.isAsyncPersist === true) writers.noteCachedFirst(created.id);
    if (options.tellsOfWriting === true) writers.noteNamedById(created.id);
    else writers.noteCreated(call, path, created.id);
    return created;
  };
  master.newBlockId = async (given, path) => {
    const call = writers.meant(given, path);
    const blockId = await writers.write(given, path, () => newBlockId(call, path));
    writers.noteBlock(given, path, blockId);
    return blockId;
  };
  master.completeFile = async (given, path, options) => {
    writers.requireUnmixed(given, path);
    if (options.place !== undefined) writers.noteDisplacing(options.place.path);
    const call = writers.meantToComplete(given, path);
    const id = call.writtenFileId ?? writers.idAt(path);
    // A worker that writes to the under store has put the file there under its first name.
    const moved = options.ufsLengthBytes === null ? writers.movedByWriter(call, path) : null;
    const now = moved?.path ?? path;
    const how = moved?.persists ? { ...options, isAsyncPersist: true, persistWaitMs: 0 } : options;
    const isFromStart = given.writtenFileId !== undefined; // only Rockpool's clients name the id
    await writers.write(given, now, () => completeFile(call, now, { ...how, isFromStart }));
    writers.noteCompleted(call, path, id);
  };
}
