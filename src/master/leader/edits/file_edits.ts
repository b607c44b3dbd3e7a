/**
 * Serves appends and patches on the leader. commands/edit.ts has their rules.
 * @module
 */

import { ignoring, isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { type BlockId, fileIdOfBlock, type InodeId } from "../../../base/common/ids.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { isBlockStored, serialOf } from "../../../base/common/revisions.ts";
import {
  checkEditable,
  checkPendingEdit,
  type EditPlan,
  type EditRef,
  needsNewId,
} from "../../commands/edit.ts";
import { writtenSoFar } from "../../commands/writes/amend.ts";
import type { BlockInfo, Call, FileInfo, FileSystemMaster } from "../../model/api.ts";
import type { CommandOf } from "../../model/command.ts";
import {
  atLayout,
  type FoundBlock,
  heldBlock,
  isRestoredAhead,
  revisionOf,
  storedRevisionOf,
  successorOf,
} from "../../model/edits/revisions.ts";
import { blockIdsOf, lengthAt } from "../../model/file_blocks.ts";
import { type FileInode, versionsInStore } from "../../model/inode.ts";
import type { StoreVersion } from "../../model/store_version.ts";
import type { CallParts } from "../call_parts.ts";
import { SYSTEM } from "../proposer.ts";
import { EditQueue } from "./edit_queue.ts";

type Parts = CallParts & { readonly reader: Pick<FileSystemMaster, "getStatus"> };

export type PlannedBlock = {
  readonly id: BlockId;
  readonly offsetBytes: number;
  readonly lengthBytes: number;
  readonly base: BlockInfo | null;
};

export type EditGrant = EditRef & {
  readonly baseRevision: number;
  readonly baseLengthBytes: number;
  readonly blocks: readonly PlannedBlock[];
};

export class FileEdits {
  readonly #parts: Parts;
  readonly #queue: EditQueue;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#queue = new EditQueue(parts.world.timers, (edit) => {
      void this.abort({ principal: SYSTEM, operationId: null }, edit).catch(ignoring());
    });
  }

  /** Not deduplicated: the edit of an attempt whose reply was lost just expires. */
  begin(call: Call, command: CommandOf<"beginEdit">): Promise<EditGrant> {
    return this.#queue.enter(command.fileId, async () => {
      await this.#prepare(call, command);
      for (;;) {
        const { value } = await this.#parts.change(
          { ...call, operationId: null, ageMs: 0 },
          command,
        );
        invariant(value.kind === "edit", "an edit begins without the under store");
        // An edit under the file's former id may have begun in the same batch.
        if (this.#pendingRevision(value.fileId) !== value.revision) continue;
        const grant = this.#grantOf(checkPendingEdit(this.#contextOf(call), value));
        // Workers keep the blocks of entries that a rewound journal has given up.
        if (grant.blocks.every(({ id }) => this.#parts.blocks.locationsOf(id).length === 0))
          return grant;
      }
    });
  }

  /** The file's write lease stands for the edit's. Another call replaces the amendment. */
  async amend(call: Call, command: CommandOf<"amendFile">): Promise<EditGrant> {
    await this.#parts.change(call, command);
    const file = writtenSoFar(this.#contextOf(call), command);
    const pending = file.extras?.edits?.pending;
    if (!pending) throw new RockpoolError("INVALID_ARGUMENT", "The operation id was used before");
    return this.#grantOf({ file, pending });
  }

  async #prepare(call: Call, command: CommandOf<"beginEdit">): Promise<void> {
    const { state, reader, barrier } = this.#parts;
    const file = this.#file(state.view.currentId(command.fileId));
    const path = file && state.view.pathOf(file.id);
    if (file === null || path === null) return;
    // An edit of a version that an external writer has replaced could never be persisted.
    if (file.persistence === "PERSISTED" || isRestoredAhead(state.view, file))
      await reader
        .getStatus({ ...call, syncIntervalMs: 0 }, path, { loadMetadata: "once", accessBits: 0 })
        .catch(ignoring("NOT_FOUND")); // it may only have been renamed
    if (
      file.persistence !== "PERSISTED" &&
      file.isCompleted &&
      needsNewId(state.view, file, command)
    )
      await barrier.forFile(call, file.id);
  }

  #grantOf({ file, pending: { layout } }: EditPlan): EditGrant {
    const next = atLayout(file, layout);
    const baseIds = blockIdsOf(file);
    const baseAt = (index: number): BlockInfo | null => {
      const blockId = baseIds[index];
      if (blockId === undefined) return null;
      const locations = this.#parts.blocks.locationsOf(blockId);
      return { blockId, lengthBytes: lengthAt(file, index), locations };
    };
    const blocks = blockIdsOf(next).flatMap((id, index) => {
      if (id === baseIds[index]) return [];
      const offsetBytes = index * file.blockSizeBytes;
      return { id, offsetBytes, lengthBytes: lengthAt(next, index), base: baseAt(index) };
    });
    const { id: fileId, lengthBytes: baseLengthBytes } = file;
    return {
      fileId,
      revision: layout.revision,
      baseRevision: revisionOf(file),
      baseLengthBytes,
      blocks,
    };
  }

  renew(call: Call, edit: EditRef): void {
    checkPendingEdit(this.#contextOf(call), edit);
    this.#queue.renew(edit);
  }

  /** Ignores the call's conditions, whose failure may be the reason to abort. */
  async abort(call: Call, { fileId, revision }: EditRef): Promise<void> {
    const { guard: _, ...principal } = call.principal;
    this.#checkWriter({ principal }, fileId);
    const command = { kind: "abortEdit", fileId, revision } as const;
    if (this.#pendingRevision(fileId) === revision)
      await this.#parts.change({ principal, operationId: null }, command);
    this.#queue.end(command);
  }

  /** @returns null when the file was removed since */
  async commit(call: Call, command: CommandOf<"commitEdit">): Promise<FileInfo | null> {
    await this.#parts.change(call, command);
    this.#queue.end(command);
    const { barrier } = this.#parts;
    barrier.writes.noteWork(call, command.fileId);
    if (this.#file(command.fileId)?.persistence === "TO_BE_PERSISTED")
      barrier.writes.add(call, command.fileId);
    return this.#infoOf(call, command.fileId);
  }

  /** Waits until the under store has the current revision, or the file is removed. */
  async persist(call: Call, fileId: InodeId, unlessWriteBack = false): Promise<FileInfo | null> {
    const { journal, state, barrier, writeBack } = this.#parts;
    await journal.readBarrier();
    this.#checkWriter(call, fileId);
    const path = unlessWriteBack ? state.view.pathOf(fileId) : null;
    if (path === null || !writeBack.appliesTo(call, path)) await barrier.sync(call, fileId);
    return this.#infoOf(call, fileId);
  }

  /** Lets a pending edit expire, also one that began under an earlier leader. */
  watch(fileId: InodeId): void {
    const revision = this.#pendingRevision(fileId);
    if (revision !== undefined) this.#queue.lease({ fileId, revision });
  }

  /**
   * The block that has a block's bytes now, and the stored versions that have them.
   * @throws RockpoolError NOT_FOUND when a patch has replaced them
   */
  locate(blockId: BlockId): FoundBlock & { readonly versions: readonly StoreVersion[] } {
    const file = this.#file(fileIdOfBlock(blockId));
    const found = file && successorOf(file, blockId);
    if (file === null || found === null)
      throw new RockpoolError("NOT_FOUND", `Block ${blockId} was replaced`, "Open its file again");
    const isStored = isBlockStored(blockId, storedRevisionOf(file));
    return { versions: isStored ? versionsInStore(file) : [], ...found };
  }

  /** Once true, it stays true. So even a deposed leader's answer is safe. */
  isObsolete(blockId: BlockId): boolean {
    const file = this.#file(fileIdOfBlock(blockId));
    if (file === null || revisionOf(file) < Math.max(1, serialOf(blockId))) return false;
    return heldBlock(file, blockId) === null;
  }

  #file(fileId: InodeId): FileInode | null {
    const inode = this.#parts.state.view.inode(fileId);
    return inode?.kind === "file" ? inode : null;
  }

  #pendingRevision(fileId: InodeId): number | undefined {
    const file = this.#file(fileId);
    return file?.isCompleted ? file.extras?.edits?.pending?.layout.revision : undefined;
  }

  /** @throws RockpoolError PERMISSION_DENIED, and nothing for a file that is gone */
  #checkWriter(call: Pick<Call, "principal">, fileId: InodeId): void {
    if (this.#parts.state.view.pathOf(fileId) !== null)
      checkEditable(this.#contextOf(call), fileId);
  }

  #infoOf(call: Call, fileId: InodeId): FileInfo | null {
    try {
      const { file, path } = checkEditable(this.#contextOf(call), fileId);
      return this.#parts.infoOf(file, path);
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      return null;
    }
  }

  #contextOf({ principal }: Pick<Call, "principal">) {
    const { view } = this.#parts.state;
    return { view, mounts: view.mounts(), principal };
  }
}
