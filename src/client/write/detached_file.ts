/**
 * A file whose stream has ended without a publication. Its blocks stay under its write lease, where
 * only the holder can read them. Another process of the same user can take the lease over.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { orNull } from "../../base/common/or_null.ts";
import type { ClientContext } from "../context.ts";
import type { FileBlock, FileStatus } from "../file_status.ts";
import { OpenedFile } from "../read/opened_file.ts";

/** Far less than the ten minutes after which a lease can expire. */
export const RENEW_MS = 2 * 60_000;

/** Plain data, which can be serialized. */
export type DetachedFile = {
  /** Incomplete, with the length and the blocks that were written. */
  readonly status: FileStatus;
  /** The receipt of a write-through's multipart upload, which is aborted with the lease. */
  readonly receipt?: string | undefined;
};

/** @throws RockpoolError DATA_LOSS unless workers have committed all of the blocks */
export async function withBlocks(
  { master }: ClientContext,
  file: FileStatus,
  blockIds: readonly bigint[],
  lengthBytes: number,
): Promise<FileStatus> {
  const blocks: FileBlock[] = [];
  for (let offsetBytes = 0; offsetBytes < lengthBytes; offsetBytes += file.blockSizeBytes) {
    const id = blockIds[blocks.length];
    const info = id === undefined ? null : await orNull(master.blockInfo(id, null));
    const wantedBytes = Math.min(file.blockSizeBytes, lengthBytes - offsetBytes);
    if (id === undefined || info?.lengthBytes !== wantedBytes)
      throw new RockpoolError(
        "DATA_LOSS",
        `${file.path} is not written: its bytes from ${offsetBytes} on are needed again, and no worker has kept them`,
        "Write the file again",
      );
    blocks.push({ id, offsetBytes, lengthBytes: wantedBytes, locations: info.locations });
  }
  return { ...file, lengthBytes, blocks };
}

/** Renews the lease of a detached file until it is released. */
export class HeldLease {
  readonly file: OpenedFile;
  readonly #context: ClientContext;
  readonly #detached: DetachedFile;
  readonly #renewals: NodeJS.Timeout;

  constructor(context: ClientContext, detached: DetachedFile) {
    this.#context = context;
    this.#detached = detached;
    this.file = new OpenedFile(context, detached.status, "NO_CACHE");
    const renew = () => void context.master.renewLease(detached.status).catch(() => undefined);
    this.#renewals = setInterval(renew, RENEW_MS).unref();
    renew();
  }

  /** Removes the file. Never rejects: a lease that cannot be revoked expires. */
  async release(): Promise<void> {
    clearInterval(this.#renewals);
    const { status, receipt } = this.#detached;
    await this.#context.master
      .removeIncomplete({ ...status, receipt }, null)
      .catch(() => undefined);
  }
}
