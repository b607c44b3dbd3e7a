/**
 * Stages a file's blocks, in order, for the leader to publish (common/staging.ts).
 *
 * Every byte is compared with its checksum first. Blocks that are not on this worker are read from
 * other workers, or from the file's stored revision. The master, or a new leader, may repeat a
 * request: it then shares the run that is under way, or writes the same file again.
 * @module
 */

import { BoundedMap } from "../../base/common/bounded_map.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import type { BlockId, InodeId } from "../../base/common/ids.ts";
import { encodeReceipt, type Staged, type StagedUpload } from "../../base/common/staging.ts";
import type {
  PersistFileRequest,
  PersistFileResponse,
  StoredPrefix,
} from "../../network/proto/gen/rockpool_internal.ts";
import { expectedEtagOf } from "../../ufs/s3/s3_staging.ts";
import { StoreError } from "../../ufs/store_error.ts";
import type { UfsPrefix, UfsStagingWriter } from "../../ufs/under_file_system.ts";
import type { FileStates } from "../store/eviction/file_states.ts";
import type { Mounts } from "./mounts.ts";
import type { WholeBlockDeps } from "./whole_block.ts";
import { readWholeBlock } from "./whole_block.ts";

/**
 * Files of a mount persisted at a time. Each holds a buffer of up to 8 MiB. The master's scheduler
 * asks for eight, or for 32 small ones.
 */
const RUNNING_MAX = 48;
const MODE_DEFAULT = 0o644;

export type PersistDeps = WholeBlockDeps & {
  readonly mounts: Mounts;
  readonly files: FileStates;
};

/**
 * The master looks for another place for a file whose place the store refuses. An error that says
 * nothing about the file, such as an expired token, must not look like that.
 */
function withoutBlame(error: unknown): never {
  if (!(error instanceof StoreError) || !error.isPassing) throw error;
  throw new RockpoolError("ABORTED", error.message, error.remedy, { cause: error });
}

/** The staging of one file. */
export type Run = {
  readonly staged: Promise<Staged>;
  /** See `UfsStaging.obsolete`. */
  readonly obsolete: AbortController;
};

export class Persister {
  readonly #deps: PersistDeps;
  /** Running requests by mount and target path. Two writers of one file would damage it. */
  readonly #running = new Map<string, Run>();
  /** Number of running requests by mount, since a store may hang. */
  readonly #counts = new Map<bigint, number>();
  /** The latest uploads, by their keys. A leader that asks again has lost the earlier receipt. */
  readonly #uploads = new BoundedMap<string, StagedUpload>(RUNNING_MAX);

  constructor(deps: PersistDeps) {
    this.#deps = deps;
  }

  /**
   * @throws RockpoolError DATA_LOSS when no worker has an undamaged copy of a block; ABORTED when
   * the under store takes no file at all for now; its other errors
   */
  stage(request: PersistFileRequest): Run {
    const { mountId } = request;
    const key = `${mountId} ${request.tempUfsPath}`;
    const known = this.#running.get(key);
    if (known !== undefined) return known;
    const count = this.#counts.get(mountId) ?? 0;
    if (count >= RUNNING_MAX)
      throw new RockpoolError(
        "UNAVAILABLE",
        `Cannot persist file ${request.fileId}: ${RUNNING_MAX} files are being persisted`,
        "Ask again later, or ask another worker",
      );
    const { counters } = this.#deps;
    counters.persistsActive++;
    this.#counts.set(mountId, count + 1);
    const obsolete = new AbortController();
    const staged = this.#persist(request, obsolete.signal)
      .catch(withoutBlame)
      .finally(() => {
        counters.persistsActive--;
        this.#running.delete(key);
        this.#release(mountId);
      });
    const run = { staged, obsolete };
    this.#running.set(key, run);
    return run;
  }

  /** Counts a held object as a running request. @returns a function that ends that */
  hold(mountId: bigint): () => void {
    this.#counts.set(mountId, (this.#counts.get(mountId) ?? 0) + 1);
    return () => this.#release(mountId);
  }

  #release(mountId: bigint): void {
    const left = (this.#counts.get(mountId) ?? 0) - 1;
    if (left > 0) this.#counts.set(mountId, left);
    else this.#counts.delete(mountId);
  }

  async #persist(request: PersistFileRequest, obsolete: AbortSignal): Promise<Staged> {
    const { fileId, tempUfsPath, blocks } = request;
    const length = lengthOf(request);
    const writer = await this.#open(request, obsolete);
    const staged = await this.#write(writer, request).catch(async (error: unknown) => {
      await writer.abort();
      throw error;
    });
    for (const { blockId } of blocks) this.#deps.store.notePersisted(blockId as BlockId); // ids of the master
    this.#deps.files.forget(fileId as InodeId); // an id of the master
    this.#deps.counters.bytesPersisted += length;
    this.#deps.onEvent({
      kind: "filePersisted",
      fileId,
      ufsPath: tempUfsPath,
      lengthBytes: length,
    });
    if (staged.kind === "upload") this.#uploads.set(request.object?.key ?? "", staged);
    return staged;
  }

  async #open(request: PersistFileRequest, obsolete: AbortSignal): Promise<UfsStagingWriter> {
    const lengthBytes = lengthOf(request);
    const { mountId, tempUfsPath, object, owner = "", group = "", mode = MODE_DEFAULT } = request;
    const { ufs, path } = await this.#deps.mounts.locate(mountId, tempUfsPath, "persist");
    const { objects } = ufs.capabilities;
    if (object !== undefined && objects !== undefined) {
      const { key, ufsPath } = object;
      const abandoned = this.#uploads.get(key);
      this.#uploads.delete(key);
      if (abandoned !== undefined) await Promise.allSettled([objects.discard(abandoned)]);
      return objects.stage(path, {
        isHeld: true,
        obsolete,
        key,
        headers: () => object.headers,
        target: () => this.#targetOf(mountId, ufsPath),
      });
    }
    // An earlier attempt may have left a file under this temporary name.
    const writer = await ufs.create(path, {
      owner,
      group,
      mode,
      replaces: true,
      makesParents: false,
    });
    const finish = async (): Promise<Staged> => {
      const { fingerprint, lengthBytes: storedBytes } = await writer.commit();
      if (storedBytes === lengthBytes) return { kind: "file", fingerprint };
      throw new RockpoolError(
        "DATA_LOSS",
        `The under store has ${storedBytes} of ${lengthBytes} bytes of ${tempUfsPath}`,
        "The file is persisted anew",
      );
    };
    return { write: (bytes) => writer.write(bytes), finish, abort: () => writer.abort() };
  }

  async #targetOf(mountId: bigint, ufsPath: string): Promise<string> {
    return (await this.#deps.mounts.locate(mountId, ufsPath, "persist")).path;
  }

  async #write(
    writer: UfsStagingWriter,
    { blocks, content, object }: PersistFileRequest,
  ): Promise<Staged> {
    if (content !== undefined) await writer.write(content);
    const prefix = object?.prefix && prefixOf(object.prefix, blocks);
    let storedBytes = prefix && (await writer.reuse?.(prefix)) ? prefix.lengthBytes : 0;
    for (const { blockId, length } of blocks) {
      const startBytes = Math.min(storedBytes, length);
      storedBytes -= startBytes;
      if (startBytes === length) continue;
      const id = blockId as BlockId; // the master gave it out
      for await (using piece of readWholeBlock(this.#deps, id, length, startBytes)) {
        await writer.write(piece.bytes, piece.crcs);
        this.#deps.store.notePersisting();
      }
    }
    return writer.finish();
  }
}

function lengthOf({ content, blocks }: Pick<PersistFileRequest, "content" | "blocks">): number {
  return content?.length ?? blocks.reduce((sum, { length }) => sum + length, 0);
}

function prefixOf(version: StoredPrefix, blocks: PersistFileRequest["blocks"]): UfsPrefix {
  const stored = { content: undefined, blocks: blocks.slice(0, version.blockCount) };
  return { version, lengthBytes: version.isWhole ? version.lengthBytes : lengthOf(stored) };
}

export function responseOf(request: PersistFileRequest, staged: Staged): PersistFileResponse {
  const length = lengthOf(request);
  if (staged.kind === "file") return { length, ufsFingerprint: staged.fingerprint };
  // The bytes of a small object stay here, and need no receipt.
  const receipt =
    staged.kind === "inline"
      ? undefined
      : encodeReceipt({ fileId: request.fileId, lengthBytes: length, staged });
  return { length, ufsFingerprint: expectedEtagOf(staged), receipt };
}
