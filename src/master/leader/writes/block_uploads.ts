/**
 * Stores a file whose bytes are only on workers: the blocks of every client's default write, or a
 * small object that was streamed to one.
 *
 * A worker stages the bytes under the file's write-through lease, and the leader publishes them
 * like any write-through. So readers see the file only once the store has it, and a refusal changes
 * nothing. The upload of a long file follows its writer block by block.
 *
 * All of this is soft state. After any failure the workers still have the bytes, and the writer's
 * next attempt to complete the file stages them again.
 * @module
 */

import { ignoring, isRockpoolError, messageOf } from "../../../base/common/errors.ts";
import {
  type BlockId,
  blockIdOf,
  containerIdOf,
  fileIdOfBlock,
  type InodeId,
} from "../../../base/common/ids.ts";
import { mark } from "../../../base/common/marks.ts";
import type { Path } from "../../../base/common/path.ts";
import { mustResend, type Receipt, referenceTo } from "../../../base/common/staging.ts";
import { notTheWrittenFile } from "../../../base/common/written_file_error.ts";
import type { Timer } from "../../../base/world/ports.ts";
import type { Publishable } from "../../../ufs/under_file_system.ts";
import { completionOf } from "../../commands/create.ts";
import type { CommandOf } from "../../model/command.ts";
import { blockIdsOf, lengthAt } from "../../model/file_blocks.ts";
import type { Inode } from "../../model/inode.ts";
import { targetOf } from "../../model/inode_tree.ts";
import { type Lease, type OpenFile, openFileOf, stagingPathsOf } from "../../model/lease.ts";
import { newHeadersOf } from "../../model/new_headers.ts";
import type { PersistResult, PersistTask } from "../durability/persist_task.ts";
import { LEADS_NO_MORE } from "../leader_error.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { SYSTEM } from "../proposer.ts";
import type { UfsIntents } from "../store_ops/ufs_intents.ts";
import { type Blocks, BlockUpload } from "./block_upload.ts";
import type { LazyLeases } from "./lazy_leases.ts";
import type { LeaseKeeper } from "./lease_keeper.ts";
import type { OpenUploads } from "./open_uploads.ts";
import { isPassing, Uploaders, type Workers } from "./uploaders.ts";

/** An early upload ends when its writer commits no block for so long. */
const IDLE_MAX_MS = 10 * 60_000;

type Publish = CommandOf<"publishFile">;
type Parts = LeaderParts & {
  readonly workers: Workers;
  readonly intents: Pick<UfsIntents, "publicationEnded">;
  /** A hidden file stays until it is published, or its lease ends. */
  readonly leases: Pick<LeaseKeeper, "noteStaged" | "discardStaged">;
  readonly lazy: Pick<LazyLeases, "get">;
  readonly openUploads: Pick<OpenUploads, "take" | "end" | "discard">;
};
/** The receipt of a small object, and whether its writer can stream it again. */
export type Streamed = { readonly receipt: Receipt; readonly mayResend: boolean };
type Entry = {
  readonly lease: Lease;
  readonly upload: BlockUpload;
  readonly staging: Promise<PersistResult>;
  idle: Timer | null;
};

/** A worker stages a rewrite as its writer's file, which must not reveal more than the old one. */
export function stagedModeOf({ lease, file }: OpenFile, old: Inode | null): number {
  if (lease.placement !== "rewrite") return file.mode;
  return old !== null && (old.mode & 0o044) === 0o044 ? old.mode : 0o600;
}

export class BlockUploads {
  readonly #parts: Parts;
  readonly #uploaders: Uploaders;
  readonly #entries = new Map<InodeId, Entry>();
  /** Open files whose upload may begin before they are complete. */
  readonly #expected = new Set<InodeId>();

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#uploaders = new Uploaders(parts);
    parts.journal.onLeadership(() => this.#forgetAll());
    parts.state.onChanges(({ inodes, applied }) => {
      if (this.#expected.size === 0 && this.#entries.size === 0) return;
      for (const [id, inode] of inodes)
        if (inode?.kind !== "file" || inode.isCompleted) this.#closed(id);
      for (const command of applied) {
        const fileId = command.kind === "commitBlock" ? fileIdOfBlock(command.blockId) : null;
        // The block's location is recorded after its entry is applied.
        if (fileId !== null && this.#expected.has(fileId))
          parts.world.timers.after(0, () => this.#follow(fileId));
      }
    });
  }

  #forgetAll(): void {
    this.#expected.clear();
    for (const [fileId, entry] of this.#entries) {
      entry.upload.abort.abort(LEADS_NO_MORE);
      this.#drop(fileId, entry);
    }
  }

  /** Called for a journaled lease whose writer sends no stream for the store. */
  expect(fileId: InodeId): void {
    this.#expected.add(fileId);
  }

  /** A small object, which is not journaled. */
  objectOf(fileId: InodeId): Publishable | null {
    const staged = this.#entries.get(fileId)?.upload.result?.staged;
    return staged === undefined || staged.kind === "upload" ? null : staged;
  }

  /** Null unless the block ends an upload. */
  lastBlockLength(blockId: BlockId): number | null {
    const last = this.#entries.get(fileIdOfBlock(blockId))?.upload.blocks.at(-1);
    return last?.blockId === blockId ? last.lengthBytes : null;
  }

  /**
   * Stages a file, and runs `publish` with the command of a write-through.
   * @param command would publish the file from the cache, unless it is streamed
   * @throws RockpoolError with the reason RESEND when nothing has changed, and another attempt may
   * succeed; the refusal of the store or of `publish`
   */
  async store<T>(
    open: OpenFile,
    command: Publish,
    publish: (through: Publish) => Promise<T>,
    streamed: Streamed | null,
  ): Promise<T> {
    const { fileId } = command;
    const entry = this.#wholeUpload(open, command, streamed?.receipt ?? null);
    const { upload } = entry;
    upload.userCount += 1;
    try {
      const staged = await entry.staging.catch((error: unknown) => {
        const isGone = streamed?.mayResend === false && isRockpoolError(error, "DATA_LOSS");
        if (isGone || !isPassing(error)) throw error;
        throw mustResend(`Cannot upload ${command.path}: ${messageOf(error)}`);
      });
      const result = await publish(streamed === null ? asThrough(command, staged) : command);
      if (streamed === null) mark("write.storedFromBlocks");
      upload.isPublished = true;
      return result;
    } finally {
      // After a timeout, the intent still needs the bytes.
      void this.#parts.intents.publicationEnded(fileId).then(() => {
        if (--upload.userCount === 0) this.#drop(fileId, entry);
      });
    }
  }

  /** Continues an early upload, or joins that of a concurrent attempt, if it has the same bytes. */
  #wholeUpload(open: OpenFile, command: Publish, streamed: Receipt | null): Entry {
    const { view } = this.#parts.state;
    const { fileId } = command;
    const blocks = streamed === null ? this.#blocksOf(open, command) : [];
    const path = command.place?.path ?? open.path;
    this.#expected.delete(fileId);
    const known = this.#entries.get(fileId);
    known?.idle?.cancel();
    if (known?.upload.finish(view.mounts().resolve(path).ufsPath, blocks)) return known;
    if (known !== undefined && known.upload.userCount > 0)
      throw mustResend(`Another attempt to complete ${path} is under way`);
    if (known !== undefined) this.#drop(fileId, known);
    return this.#begin(open, path, streamed ?? blocks, true);
  }

  #blocksOf(open: OpenFile, command: Publish): Blocks {
    const { view } = this.#parts.state;
    const context = { view, mounts: view.mounts(), principal: SYSTEM };
    const { lastBlock } = command;
    const { completion } = completionOf(context, open.file, command, { lastBlock });
    const file = { ...open.file, ...completion };
    return blockIdsOf(file).map((blockId, at) => ({ blockId, lengthBytes: lengthAt(file, at) }));
  }

  /** Passes the full blocks on that have been committed since the last call. */
  #follow(fileId: InodeId): void {
    const { state, blocks, world } = this.#parts;
    const open = this.#expected.has(fileId) ? openFileOf(state.view, fileId) : null;
    // Its store may have been unmounted.
    if (open === null || stagingPathsOf(state.view, open.lease).length === 0) return;
    let entry = this.#entries.get(fileId);
    const lengthBytes = open.file.blockSizeBytes;
    for (let at = entry?.upload.blocks.length ?? 0; at < open.file.blockCount; at++) {
      const blockId = blockIdOf(containerIdOf(fileId), at);
      const isReady = state.view.blockRow(blockId) === lengthBytes;
      if (!isReady || blocks.locationsOf(blockId).length === 0) break;
      mark("write.uploadedEarly");
      entry?.upload.add({ blockId, lengthBytes });
      entry ??= this.#begin(open, open.path, [{ blockId, lengthBytes }], false);
      entry.idle?.cancel();
      entry.idle = world.timers.after(IDLE_MAX_MS, () => this.#closed(fileId));
    }
  }

  #begin(open: OpenFile, path: Path, source: Blocks | Receipt, isWhole: boolean): Entry {
    const { ufsPath } = this.#parts.state.view.mounts().resolve(path);
    const upload = new BlockUpload(ufsPath, source, isWhole);
    const task = this.#taskOf(open, path, [...upload.blocks]);
    const { fileId } = task;
    const entry = { lease: open.lease, upload, staging: this.#stage(upload, task), idle: null };
    this.#entries.set(fileId, entry);
    // A file whose early upload has failed is uploaded when it is complete.
    entry.staging.catch(() => this.#entries.get(fileId) === entry && this.#closed(fileId));
    return entry;
  }

  async #stage(upload: BlockUpload, task: PersistTask): Promise<PersistResult> {
    const result = await this.#uploaders.stage(upload, task);
    const { staged, ufsFingerprint: fingerprint } = result;
    upload.result = result;
    if (staged?.kind === "upload") this.#parts.openUploads.take(task.fileId, staged);
    if (staged === undefined)
      this.#parts.leases.noteStaged(task.fileId, { kind: "file", fingerprint });
    if (upload.isWhole && result.lengthBytes === upload.lengthBytes) return result;
    throw mustResend(`The worker has staged only ${result.lengthBytes} bytes`);
  }

  #taskOf(open: OpenFile, path: Path, blocks: Blocks) {
    const { view } = this.#parts.state;
    const { lease, file } = open;
    const [tempUfsPath] = stagingPathsOf(view, lease);
    if (tempUfsPath === undefined || lease.staging === null) throw notTheWrittenFile(path);
    const { mount, ufsPath } = view.mounts().resolve(path);
    return {
      fileId: file.id,
      tempUfsPath,
      object: { ufsPath, key: lease.staging.key, prefix: undefined, headers: newHeadersOf(file) },
      blocks,
      owner: file.owner,
      group: file.group,
      mode: stagedModeOf(open, targetOf(view.walk(path))),
      mountId: BigInt(mount.mountId),
    };
  }

  /** Ends an upload, unless a completion has its result. */
  #closed(fileId: InodeId): void {
    this.#expected.delete(fileId);
    const entry = this.#entries.get(fileId);
    if (entry?.upload.userCount === 0) this.#drop(fileId, entry);
    else if (entry?.upload.result === null) entry.upload.end();
  }

  #drop(fileId: InodeId, entry: Entry): void {
    if (this.#entries.get(fileId) !== entry) return;
    const { upload, staging, idle } = entry;
    this.#entries.delete(fileId);
    idle?.cancel();
    upload.end();
    // Now, since the next attempt may begin before this one has ended.
    if (upload.streamed === null) this.#parts.openUploads.end(fileId);
    // The next leader may publish what is staged.
    const mayBePublished = upload.isPublished || !this.#parts.journal.isServing();
    void staging.catch(ignoring()).then(() => this.#cleanUp(entry, mayBePublished));
  }

  #cleanUp({ lease, upload }: Entry, mayBePublished: boolean): void {
    const { state, leases, lazy, openUploads } = this.#parts;
    const { result } = upload;
    if (result === null || mayBePublished) return;
    if (result.staged?.kind === "upload") void openUploads.discard(upload.ufsPath, result.staged);
    if (result.staged !== undefined) return;
    // The lease may have ended before the hidden file was there.
    const open = openFileOf(state.view, lease.fileId) ?? lazy.get(lease.fileId);
    if (open === null) void leases.discardStaged(lease);
  }
}

function asThrough(command: Publish, result: PersistResult): Publish {
  const { lengthBytes, ufsFingerprint: fingerprint, staged } = result;
  return {
    ...command,
    ufsLengthBytes: lengthBytes,
    persistWaitMs: -1,
    contentHash: "",
    staged: referenceTo(staged ?? { kind: "file", fingerprint }),
  };
}
