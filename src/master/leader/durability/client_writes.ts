/**
 * Remembers what ties a client to unpersisted files, for the order of its deletes (successors.ts):
 * the files that it has written, and the directories that it has created, renamed or written in.
 * A client is known by its instance id, or else by its connection.
 *
 * This is soft state. A new leader does not know who wrote the files that it finds pending, or who
 * worked in the directories of the last hour. It counts both for every client of their owner.
 * @module
 */

import { BoundedMap } from "../../../base/common/bounded_map.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { mark } from "../../../base/common/marks.ts";
import type { Call } from "../../model/api.ts";
import type { FileInode } from "../../model/inode.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { filesOf, pendingFiles } from "./pending_persists.ts";

/** A list is pruned when it has doubled, and grown by this many. */
const SLACK = 256;
/** For each client. */
const DIRECTORIES_MAX = 1000;
/** Beyond so many recent writers, a client is known only while its connection lasts. */
const INSTANCES_MAX = 1000;
/** An older directory may hold many jobs, so work in one part of it says nothing of the others. */
export const NEW_DIRECTORY_MS = 3_600_000;

class Writes {
  readonly fileIds = new Set<InodeId>();
  prunedCount = 0;
  /** Files that their store has rejected during one of the client's deletes. */
  readonly rejectedIds = new Set<InodeId>();
  /** The journal's time of the last work in each directory. */
  readonly directories = new BoundedMap<InodeId, number>(DIRECTORIES_MAX);
}

type Worked = readonly [directoryId: InodeId, atMs: number];

/** A client's work since some time. */
export type Work = {
  /** Only those that are still pending. */
  readonly files: readonly FileInode[];
  readonly directories: readonly Worked[];
  readonly rejectedIds: ReadonlySet<InodeId>;
};

export class ClientWrites {
  readonly #parts: LeaderParts;
  readonly #byConnection = new WeakMap<object, Writes>();
  readonly #byInstance = new BoundedMap<string, Writes>(INSTANCES_MAX);
  /** Null until the first delete of this term needs them. */
  #inheritedFiles: Set<InodeId> | null = null;
  /** Those in which work has gone on during this term. */
  readonly #inheritedDirectories = new BoundedMap<InodeId, true>(DIRECTORIES_MAX);
  /** The time of the last entry before this term. This master's clock may be behind it. */
  #inheritedMs = 0;

  constructor(parts: LeaderParts) {
    this.#parts = parts;
    parts.journal.onLeadership(({ kind }) => {
      if (kind !== "gained") return;
      this.#inheritedFiles = null;
      this.#inheritedMs = this.#journalMs();
    });
  }

  #journalMs(): number {
    return this.#parts.state.view.state().lastTimeMs;
  }

  #writesOf({ client, instanceId, principal }: Call): Writes {
    const key = instanceId && `${principal.user}\0${instanceId}`;
    const writes =
      (client && this.#byConnection.get(client)) ||
      (key && this.#byInstance.get(key)) ||
      new Writes();
    if (client) this.#byConnection.set(client, writes);
    if (key) this.#byInstance.setNewest(key, writes);
    return writes;
  }

  /** The client has written a file that is to be persisted. */
  add(call: Call, fileId: InodeId): void {
    const writes = this.#writesOf(call);
    writes.rejectedIds.delete(fileId);
    if (writes.fileIds.add(fileId).size > 2 * writes.prunedCount + SLACK)
      writes.prunedCount = this.#prune(writes.fileIds).length;
  }

  hasWritten(call: Call, fileId: InodeId): boolean {
    return this.#writesOf(call).fileIds.has(fileId);
  }

  /** The client has created, written or renamed a file or directory. */
  noteWork(call: Call, id: InodeId): void {
    const { view } = this.#parts.state;
    const inode = view.inode(id) ?? view.inode(view.currentId(id));
    let directory = inode?.kind === "file" ? view.inode(inode.parentId) : inode;
    if (directory === null) return;
    this.#writesOf(call).directories.setNewest(directory.id, this.#journalMs());
    if (!this.#isRecent(this.#inheritedMs)) return;
    while (directory !== null && directory.createdMs > this.#inheritedMs)
      directory = view.inode(directory.parentId);
    if (directory !== null && this.#isRecent(directory.createdMs))
      this.#inheritedDirectories.setNewest(directory.id, true);
  }

  /** The client's later deletes do not wait for this file again. */
  noteRejected(call: Call, fileId: InodeId): void {
    this.#inheritedFiles?.delete(fileId);
    this.#writesOf(call).rejectedIds.add(fileId);
  }

  async workOf(call: Call, sinceMs: number): Promise<Work> {
    const { user } = call.principal;
    const inherited = this.#inheritedFiles ?? (await this.#findInheritedFiles());
    this.#inheritedFiles = inherited;
    const { fileIds, directories, rejectedIds } = this.#writesOf(call);
    const worked = [...this.#inheritedDirectoriesOf(user, sinceMs)];
    for (const [id, atMs] of directories.entries()) if (atMs >= sinceMs) worked.push([id, atMs]);
    this.#prune(rejectedIds);
    const owned = this.#prune(inherited).filter(({ owner }) => owner === user);
    return { files: [...owned, ...this.#prune(fileIds)], directories: worked, rejectedIds };
  }

  #isRecent(createdMs: number): boolean {
    return this.#journalMs() - createdMs < NEW_DIRECTORY_MS;
  }

  *#inheritedDirectoriesOf(user: string, sinceMs: number): Generator<Worked> {
    for (const [id] of this.#inheritedDirectories.entries()) {
      const directory = this.#parts.state.view.inode(id);
      if (directory === null || !this.#isRecent(directory.createdMs))
        this.#inheritedDirectories.delete(id);
      else if (directory.owner === user && directory.createdMs >= sinceMs) {
        mark("deleteOrder.inheritedDirectory");
        yield [id, directory.createdMs];
      }
    }
  }

  async #findInheritedFiles(): Promise<Set<InodeId>> {
    const fileIds = new Set<InodeId>();
    for await (const files of pendingFiles(this.#parts.state, this.#parts.pause))
      for (const { id, modifiedMs } of files) {
        const isDatedAhead = modifiedMs > this.#journalMs(); // by a clock that was corrected since
        if (modifiedMs <= this.#inheritedMs || isDatedAhead) fileIds.add(id);
      }
    return fileIds;
  }

  /** Keeps the ids of pending files. @returns those files */
  #prune(fileIds: Set<InodeId>): FileInode[] {
    const rows = Array.from(fileIds, (fileId) => ({ fileId }));
    const files = filesOf(this.#parts.state.view, rows);
    fileIds.clear();
    for (const { id } of files) fileIds.add(id);
    return files;
  }
}
