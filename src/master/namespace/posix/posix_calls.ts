/**
 * Serves links, special files and POSIX attributes on the leader.
 * @module
 */

import type { Path } from "../../../base/common/path.ts";
import type { PosixAttributes } from "../../../base/common/posix.ts";
import { removedOnceCreated } from "../../../base/common/written_file_error.ts";
import type { CallParts } from "../../leader/call_parts.ts";
import type { Prepare } from "../../leader/proposer.ts";
import { freshnessFor } from "../../leader/sync/ufs_loader.ts";
import { prepareToMake } from "../../leader/writes/new_paths.ts";
import type { Call, CreateDirectoryOptions, FileInfo } from "../../model/api.ts";
import type { Command, CommandOf } from "../../model/command.ts";
import { targetOf } from "../../model/inode_tree.ts";
import { attributeFieldsOf } from "../../model/posix/attributes.ts";
import { otherPathsOf } from "../../model/posix/hard_links.ts";

export type SpecialOptions = Omit<CommandOf<"makeSpecial">, "kind" | "path"> & {
  /** Answers only when the under store has a symbolic link. */
  readonly isThrough: boolean;
};

export type PosixMaster = Pick<PosixCalls, keyof PosixCalls>;

export class PosixCalls {
  readonly #parts: CallParts;

  constructor(parts: CallParts) {
    this.#parts = parts;
  }

  /** @param isThrough answers only when the store has a copy under the new name */
  async link(call: Call, path: Path, dstPath: Path, isThrough = false): Promise<FileInfo> {
    const { loader, barrier, writeBack } = this.#parts;
    const info = await this.#change(call, dstPath, { kind: "link", path, dstPath }, async () => {
      await loader.ensureLoaded(path, freshnessFor(call));
      await prepareToMake(this.#parts, call, dstPath, "file");
    });
    if (isThrough || !writeBack.appliesTo(call, dstPath)) await barrier.afterChange(call, info.id);
    return info;
  }

  async makeSpecial(call: Call, path: Path, options: SpecialOptions): Promise<FileInfo> {
    const { isThrough, ...fields } = options;
    const info = await this.#change(call, path, { kind: "makeSpecial", path, ...fields }, () =>
      prepareToMake(this.#parts, call, path, "file"),
    );
    const { barrier, writeBack } = this.#parts;
    if (isThrough || !writeBack.appliesTo(call, path)) await barrier.sync(call, info.id);
    return info;
  }

  makeDirectory(call: Call, path: Path, options: CreateDirectoryOptions): Promise<FileInfo> {
    return this.#change(call, path, { kind: "createDirectory", path, ...options }, () =>
      prepareToMake(this.#parts, call, path, "directory"),
    );
  }

  setAttributes(call: Call, path: Path, attributes: PosixAttributes): Promise<FileInfo> {
    const fields = attributeFieldsOf(attributes);
    const command = { kind: "setPosixAttributes", path, ...fields } as const;
    return this.#change(call, path, command, () =>
      this.#parts.loader.ensureLoaded(path, freshnessFor(call)),
    );
  }

  /** The other names of the file at a path. Checks no permissions. */
  otherNames(path: Path): readonly Path[] {
    return otherPathsOf(this.#parts.state.view, path);
  }

  async #change(call: Call, path: Path, command: Command, prepare: Prepare): Promise<FileInfo> {
    const { state, infoOf, change } = this.#parts;
    const { value } = await change(call, command, prepare);
    // Others may have renamed or rewritten it since.
    const now = (value.kind === "inode" ? state.view.pathOf(value.id) : null) ?? path;
    const inode = targetOf(state.view.walk(now));
    if (inode === null) throw removedOnceCreated(path);
    if (command.kind !== "setPosixAttributes") this.#parts.barrier.writes.noteWork(call, inode.id);
    return infoOf(inode, now);
  }
}
