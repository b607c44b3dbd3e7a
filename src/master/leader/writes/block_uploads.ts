/**
 * Stores a file whose writer sends only blocks: the default write of every client.
 *
 * A worker stages the blocks under the file's write-through lease, and the leader publishes them
 * like any write-through. So readers see the file only once the store has it, and a refusal changes
 * nothing. The upload of a long file follows its writer block by block.
 *
 * All of this is soft state. After any failure the blocks are still cached, and the writer's next
 * attempt to complete the file stages them again.
 * @module
 */

import { backoffMs } from "../../../base/common/backoff.ts";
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
import { mustResend, type StagedUpload } from "../../../base/common/staging.ts";
import { notTheWrittenFile } from "../../../base/common/written_file_error.ts";
import type { Timer } from "../../../base/world/ports.ts";
import { retry } from "../../../base/world/waiting.ts";
import type { Publishable } from "../../../ufs/under_file_system.ts";
import { completionOf } from "../../commands/create.ts";
import type { CommandOf } from "../../model/command.ts";
import { blockIdsOf, lengthAt } from "../../model/file_blocks.ts";
import type { Inode } from "../../model/inode.ts";
import { targetOf } from "../../model/inode_tree.ts";
import { type Lease, type OpenFile, openFileOf, stagingPathsOf } from "../../model/lease.ts";
import { newHeadersOf } from "../../model/new_headers.ts";
import { mayBeAway, type PersistResult, type PersistTask } from "../durability/persist_task.ts";
import { LEADS_NO_MORE } from "../leader_error.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { storeIfUsable } from "../mounts/mounted_stores.ts";
import { SYSTEM } from "../proposer.ts";
import type { UfsIntents } from "../store_ops/ufs_intents.ts";
import { type Blocks, BlockUpload } from "./block_upload.ts";
import type { LazyLeases } from "./lazy_leases.ts";
import type { LeaseKeeper } from "./lease_keeper.ts";
import { isPassing, Uploaders, type Workers } from "./uploaders.ts";

/** An early upload ends when its writer commits no block for so long. */
const IDLE_MAX_MS = 10 * 60_000;
/** The abort of a multipart upload waits about an hour for its store. */
const DISCARD = { attemptsMax: 70, minMs: 1000, maxMs: 60_000 };

type Publish = CommandOf<"publishFile">;
type Parts = LeaderParts & {
  readonly workers: Workers;
  readonly intents: Pick<UfsIntents, "publicationEnded">;
  /** A hidden file stays until it is published, or its lease ends. */
  readonly leases: Pick<LeaseKeeper, "noteStaged" | "discardStaged">;
  readonly lazy: Pick<LazyLeases, "get">;
};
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
   * @param command would publish the file from the cache
   * @throws RockpoolError with the reason RESEND when nothing has changed, and another attempt may
   * succeed; the refusal of the store or of `publish`
   */
  async store<T>(
    open: OpenFile,
    command: Publish,
    publish: (through: Publish) => Promise<T>,
  ): Promise<T> {
    const { fileId } = command;
    const entry = this.#wholeUpload(open, command);
    const { upload } = entry;
    upload.userCount += 1;
    try {
      const { lengthBytes, ufsFingerprint, staged } = await entry.staging.catch(
        (error: unknown) => {
          if (!isPassing(error)) throw error;
          throw mustResend(`Cannot upload ${command.path}: ${messageOf(error)}`);
        },
      );
      const result = await publish({
        ...command,
        ufsLengthBytes: lengthBytes,
        persistWaitMs: -1,
        contentHash: "",
        staged:
          staged === undefined
            ? { kind: "file", fingerprint: ufsFingerprint }
            : staged.kind === "upload"
              ? staged
              : { kind: "inline" },
      });
      mark("write.storedFromBlocks");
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
  #wholeUpload(open: OpenFile, command: Publish): Entry {
    const { view } = this.#parts.state;
    const { fileId, lastBlock } = command;
    const context = { view, mounts: view.mounts(), principal: SYSTEM };
    const { completion } = completionOf(context, open.file, command, { lastBlock });
    const file = { ...open.file, ...completion };
    const blocks = blockIdsOf(file).map((blockId, at) => ({
      blockId,
      lengthBytes: lengthAt(file, at),
    }));
    const path = command.place?.path ?? open.path;
    this.#expected.delete(fileId);
    const known = this.#entries.get(fileId);
    known?.idle?.cancel();
    if (known?.upload.finish(view.mounts().resolve(path).ufsPath, blocks)) return known;
    if (known !== undefined && known.upload.userCount > 0)
      throw mustResend(`Another attempt to complete ${path} is under way`);
    if (known !== undefined) this.#drop(fileId, known);
    return this.#begin(open, path, blocks, true);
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

  #begin(open: OpenFile, path: Path, blocks: Blocks, isWhole: boolean): Entry {
    const task = this.#taskOf(open, path, blocks);
    const { fileId } = task;
    const upload = new BlockUpload(task.object.ufsPath, blocks, isWhole);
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
    // The next leader may publish what is staged.
    const mayBePublished = upload.isPublished || !this.#parts.journal.isServing();
    void staging.catch(ignoring()).then(() => this.#cleanUp(entry, mayBePublished));
  }

  #cleanUp({ lease, upload }: Entry, mayBePublished: boolean): void {
    const { state, leases, lazy } = this.#parts;
    const { result } = upload;
    const uploads = new Map(upload.begun.map((begun) => [begun.uploadId, begun]));
    const staged = result?.staged;
    if (staged?.kind === "upload" && mayBePublished) uploads.delete(staged.uploadId);
    else if (staged?.kind === "upload") uploads.set(staged.uploadId, staged);
    for (const one of uploads.values()) void this.#discard(upload.ufsPath, one);
    // The lease may have ended before the hidden file was there.
    if (result === null || staged !== undefined || mayBePublished) return;
    const open = openFileOf(state.view, lease.fileId) ?? lazy.get(lease.fileId);
    if (open === null) void leases.discardStaged(lease);
  }

  /** A worker that has died, or has met an outage, cannot abort its multipart upload. */
  async #discard(ufsPath: string, upload: StagedUpload): Promise<void> {
    const { ufs, world, onEvent } = this.#parts;
    const { attemptsMax } = DISCARD;
    const delayMs = (attempt: number) => backoffMs(attempt, DISCARD);
    try {
      await retry({ attemptsMax, delayMs, retryIf: mayBeAway, timers: world.timers }, async () =>
        storeIfUsable(ufs, ufsPath)?.capabilities.objects?.discard(upload),
      );
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      const what = `abort the multipart upload of ${ufsPath}`;
      onEvent({ kind: "backgroundFailed", what, message: error.message });
    }
  }
}
