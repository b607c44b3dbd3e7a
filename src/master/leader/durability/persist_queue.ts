/**
 * The queue of files that workers are to persist.
 *
 * The queue is journaled, so a new leader continues it. Workers stage an object
 * (staged_persists.ts), or a temporary file (temporary_places.ts). When a worker reports the end,
 * the leader publishes that under the file's current path.
 * @module
 */

import { BoundedMap } from "../../../base/common/bounded_map.ts";
import { ignoring, isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { type InodeId, ROOT_INODE_ID } from "../../../base/common/ids.ts";
import { isBlockStored } from "../../../base/common/revisions.ts";
import { mustResend } from "../../../base/common/staging.ts";
import { soleVersionOf } from "../../../ufs/version.ts";
import { type Command, innerOf } from "../../model/command.ts";
import { editsOf, sourceOf, storedRevisionOf } from "../../model/edits/revisions.ts";
import { blockIdsOf, lengthAt } from "../../model/file_blocks.ts";
import type { FileInode } from "../../model/inode.ts";
import { newHeadersOf } from "../../model/new_headers.ts";
import { primaryOf } from "../../model/posix/hard_links.ts";
import { encodeLinkFile } from "../../model/posix/link_file.ts";
import { storeIfUsable } from "../mounts/mounted_stores.ts";
import { SYSTEM } from "../proposer.ts";
import { contentKeyOf } from "../store_ops/content_key.ts";
import { resolveConflict } from "./name_conflicts.ts";
import { NewNames } from "./new_names.ts";
import type { AttachedScheduler, PersistQueue, WaitingFile } from "./persist_scheduler.ts";
import { mayBeAway, type PersistTask } from "./persist_task.ts";
import { type StagedParts, StagedPersists } from "./staged_persists.ts";
import type { StagingDirectories } from "./staging_directories.ts";
import { isOfPlace, TemporaryPlaces } from "./temporary_places.ts";

/** Files whose worker did not answer; the first ones are forgotten for later ones. */
const UNANSWERED_MAX = 10_000;
/** Rows read at once: few at first, since the scheduler often needs only one. */
const PAGE = { min: 8, max: 256 };

const SMALL_OBJECT_BYTES = 256 * 1024;

const MOVING = new Set<Command["kind"]>(["rename", "renameToPersist", "remove", "removeUnchecked"]);

type Parts = StagedParts & { readonly staging: StagingDirectories };

export class JournaledPersistQueue implements PersistQueue {
  readonly staged: StagedPersists;
  readonly #parts: Parts;
  readonly #newNames: NewNames;
  readonly #places: TemporaryPlaces;
  /** Temporary files that a worker may have written although its answer was lost. */
  readonly #unanswered = new BoundedMap<InodeId, string>(UNANSWERED_MAX);
  /** Null while nothing works through the queue. */
  scheduler: AttachedScheduler | null = null;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.staged = new StagedPersists(parts);
    this.#places = new TemporaryPlaces(parts.state.view);
    this.#newNames = new NewNames(parts);
    parts.state.onChanges(({ applied }) => {
      if (!parts.journal.isServing()) return;
      const commands = applied.map(innerOf);
      for (const command of commands) this.#newNames.applied(command);
      if (commands.some(({ kind }) => MOVING.has(kind))) this.scheduler?.endObsolete();
    });
  }

  attach(scheduler: AttachedScheduler): void {
    this.scheduler = scheduler;
  }

  *waiting(afterFileId: InodeId | null): Iterable<WaitingFile> {
    const { view } = this.#parts.state;
    if (view.restoring() !== null) return; // the rows of the files may be missing
    let after = afterFileId;
    for (let limit = PAGE.min; ; limit = Math.min(2 * limit, PAGE.max)) {
      const rows = view.persistRows(after, limit);
      const mounts = view.mounts();
      for (const { fileId, row } of rows) {
        after = fileId;
        if (row.state !== "waiting") continue;
        const { tempUfsPath } = row;
        const mount = mounts.holding(tempUfsPath);
        if (mount !== null && mounts.held.includes(mount)) continue;
        const mountId = mount === null ? null : BigInt(mount.mountId);
        const isDeferred =
          this.#parts.staging.isDeferred(fileId) || this.#newNames.isDelayed(fileId);
        yield { fileId, mountId, isDeferred, read: () => this.#taskOf(fileId, tempUfsPath) };
      }
      if (rows.length < limit) return;
    }
  }

  #taskOf(fileId: InodeId, givenUfsPath: string): PersistTask | null {
    const { view } = this.#parts.state;
    const file = view.inode(fileId);
    const path = view.pathOf(fileId);
    // The file is part of a removed tree whose inodes are yet to be deleted.
    if (file?.kind !== "file" || path === null) return null;
    const primary = primaryOf(view, file);
    const queued = sourceOf(primary, file);
    const blocks = blockIdsOf(queued).map((blockId, index) => ({
      blockId,
      lengthBytes: lengthAt(queued, index),
      ...(isBlockStored(blockId, storedRevisionOf(primary)) && { isStored: true }),
    }));
    const { owner, group, mode } = file;
    const tempUfsPath = this.#places.pathFor(fileId, givenUfsPath);
    const { mount, ufsPath } = view.mounts().resolve(path);
    const prefix = primary.id === fileId ? storedPrefixOf(file, blocks) : undefined;
    const object = {
      ufsPath,
      key: contentKeyOf(view, fileId),
      prefix,
      headers: newHeadersOf(file),
    };
    const task = {
      fileId,
      tempUfsPath,
      object,
      blocks,
      owner,
      group,
      mode,
      mountId: BigInt(mount.mountId),
      isSmallObject:
        queued.lengthBytes <= SMALL_OBJECT_BYTES &&
        storeIfUsable(this.#parts.ufs, ufsPath)?.capabilities.objects !== undefined,
    };
    const special = file.extras?.special;
    const link = special?.kind === "symlink" && { content: encodeLinkFile(special.target) };
    return link ? { ...task, ...link } : task;
  }

  async persisted(
    fileId: InodeId,
    { staged, ...result }: Parameters<PersistQueue["persisted"]>[1],
  ): Promise<void> {
    this.#unanswered.delete(fileId);
    const report = () =>
      this.#parts.proposer.propose(SYSTEM, { kind: "filePersisted", fileId, ...result });
    const { value, intentIds } = await (staged
      ? this.staged.hold(fileId, result.tempUfsPath, staged, report)
      : report());
    try {
      await this.#parts.intents.wait(intentIds, staged?.kind === "held" ? "progress" : "none");
    } catch (error) {
      const isTaken = isRockpoolError(error, "ALREADY_EXISTS");
      if (isTaken && (await resolveConflict(this.#parts, fileId).catch(ignoring())))
        throw mustResend(`File ${fileId} has got a conflict name`);
      if (staged !== undefined) throw error;
      const { tempUfsPath } = result;
      if (isOfPlace(error)) this.#places.refuse(fileId, tempUfsPath);
      if (!isRockpoolError(error, "NOT_FOUND")) throw error;
      // Its directory may have been renamed since it was written.
      const movedUfsPath = this.#places.pathFor(fileId, tempUfsPath);
      if (movedUfsPath === tempUfsPath) throw error;
      return this.persisted(fileId, { ...result, tempUfsPath: movedUfsPath });
    }
    if (value.kind !== "none") return;
    throw new RockpoolError(
      "NOT_FOUND",
      `File ${fileId} was removed, or is persisted already`,
      "Nothing needs to be done: the temporary file is removed",
    );
  }

  hasMoved({ fileId, object }: PersistTask): boolean {
    const { view } = this.#parts.state;
    const path = view.pathOf(fileId);
    return path === null || view.mounts().resolve(path).ufsPath !== object?.ufsPath;
  }

  notWritten({ fileId, tempUfsPath }: PersistTask, error: unknown): void {
    if (mayBeAway(error)) this.#unanswered.set(fileId, tempUfsPath);
    if (isOfPlace(error)) this.#places.refuse(fileId, tempUfsPath);
    // Others may have removed the directory. From the root, the file gets its name all the same.
    if (isRockpoolError(error, "NOT_FOUND")) this.#places.leave(fileId, tempUfsPath);
  }

  gone(fileId: InodeId): void {
    const tempUfsPath = this.#unanswered.get(fileId);
    this.#unanswered.delete(fileId);
    if (tempUfsPath === undefined || this.#parts.state.view.persistRow(fileId) !== null) return;
    // A leader that is lost at this moment leaves the file there, which is hidden.
    void this.#discard(tempUfsPath).catch(() => undefined);
  }

  /** Removes a temporary file that will not get its name, by a report that names no file. */
  async #discard(tempUfsPath: string): Promise<void> {
    const nothing = { fileId: ROOT_INODE_ID, lengthBytes: 0, ufsFingerprint: "" };
    await this.#parts.proposer.propose(SYSTEM, { kind: "filePersisted", ...nothing, tempUfsPath });
  }
}

/** The start of an edited file that its stored version has, too. */
function storedPrefixOf(file: FileInode, blocks: PersistTask["blocks"]) {
  const { replaces, blockSizeBytes } = file;
  const version = soleVersionOf(replaces);
  const stored = storedRevisionOf(file);
  if (version === null || stored === null) return undefined;
  const end = blocks.findIndex(
    ({ isStored, lengthBytes }) => !isStored || lengthBytes < blockSizeBytes,
  );
  const blockCount = end < 0 ? blocks.length : end;
  return { ...version, blockCount, isWhole: editsOf(file).lastPatch.revision <= stored };
}
