/**
 * Stages a file's blocks, in order, for the leader to publish (common/staging.ts).
 *
 * Every byte is compared with its checksum first. Blocks that are not on this worker are read from
 * other workers, or from the file's stored revision. The master, or a new leader, may repeat a
 * request: it then shares the run that is under way, or writes the same file again. The run of an
 * open file depends on its request's stream, and so is replaced instead.
 * @module
 */

import { BoundedMap } from "../../base/common/bounded_map.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import type { BlockId, InodeId } from "../../base/common/ids.ts";
import {
  encodeReceipt,
  mustResend,
  parseStagingPath,
  type Staged,
  type StagedUpload,
} from "../../base/common/staging.ts";
import type {
  PersistFileRequest,
  PersistFileResponse,
  StoredPrefix,
} from "../../network/proto/gen/rockpool_internal.ts";
import { expectedEtagOf } from "../../ufs/s3/s3_staging.ts";
import { PART_BYTES } from "../../ufs/s3/s3_upload.ts";
import { stageFile } from "../../ufs/stage_file.ts";
import { StoreError } from "../../ufs/store_error.ts";
import type { UfsPrefix, UfsStagingWriter } from "../../ufs/under_file_system.ts";
import type { LeaderCalls } from "../api/worker_api.ts";
import type { FileStates } from "../store/eviction/file_states.ts";
import type { Mounts } from "./mounts.ts";
import type { StagingRun } from "./staging_run.ts";
import { begunByLeader } from "./upload_start.ts";
import type { WholeBlockDeps } from "./whole_block.ts";
import { readWholeBlock } from "./whole_block.ts";

/**
 * Files of a mount persisted at a time. Each holds a buffer of up to 8 MiB. The master's scheduler
 * asks for eight, or for 32 small ones; files that are being closed for 40, and 64 small ones.
 */
const RUNNING_MAX = 192;
const MODE_DEFAULT = 0o644;

export type PersistDeps = WholeBlockDeps & {
  readonly mounts: Mounts;
  readonly files: FileStates;
  readonly leaderCalls: Pick<LeaderCalls, "unary">;
};

/**
 * The master looks for another place for a file whose place the store refuses. An error that says
 * nothing about the file, such as an expired token, must not look like that.
 */
function withoutBlame(error: unknown): never {
  if (!(error instanceof StoreError) || !error.isPassing) throw error;
  throw new RockpoolError("ABORTED", error.message, error.remedy, { cause: error });
}

/** A run, and its outcome. */
export type Running = { readonly run: StagingRun; readonly staged: Promise<Staged> };

export class Persister {
  readonly #deps: PersistDeps;
  /** Running requests by mount and target path. Two writers of one file would damage it. */
  readonly #running = new Map<string, Running>();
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
  stage(run: StagingRun): Running {
    const { file: request } = run;
    const { mountId } = request;
    const key = `${mountId} ${request.tempUfsPath}`;
    const known = this.#running.get(key);
    if (known !== undefined && !run.isLeased) return known;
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
    known?.run.end(mustResend("The leader has asked for the file again"));
    const persist = () => this.#persist(run);
    const staged = (known?.staged.then(persist, persist) ?? persist())
      .catch(withoutBlame)
      .finally(() => {
        counters.persistsActive--;
        if (this.#running.get(key)?.run === run) this.#running.delete(key);
        this.#release(mountId);
      });
    const running = { run, staged };
    this.#running.set(key, running);
    return running;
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

  async #persist(run: StagingRun): Promise<Staged> {
    const { file: request } = run;
    const { fileId, tempUfsPath, blocks } = request;
    const writer = await this.#open(run);
    const staged = await this.#write(writer, run).catch(async (error: unknown) => {
      await Promise.allSettled([writer.abort()]); // its error would hide the cause
      throw error;
    });
    const length = run.lengthBytes;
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

  async #open(run: StagingRun): Promise<UfsStagingWriter> {
    const { file } = run;
    const { mountId, tempUfsPath, object, owner = "", group = "", mode = MODE_DEFAULT } = file;
    const location = await this.#deps.mounts.locate(mountId, tempUfsPath, "persist");
    const { ufs, path } = location;
    const { objects } = ufs.capabilities;
    if (object !== undefined && objects !== undefined) {
      const { key, ufsPath } = object;
      const abandoned = this.#uploads.get(key);
      this.#uploads.delete(key);
      if (abandoned !== undefined) await Promise.allSettled([objects.discard(abandoned)]);
      return objects.stage(path, {
        heldBytesMax: PART_BYTES,
        obsolete: run.obsolete.signal,
        outlastsOutage: run.isLeased,
        begin: begunByLeader(this.#deps.leaderCalls, file.fileId, tempUfsPath),
        key,
        headers: () => object.headers,
        target: () => this.#targetOf(mountId, ufsPath),
      });
    }
    const name = parseStagingPath(path);
    if (name !== null) return stageFile(location, name, { owner, group, mode });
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
      const { lengthBytes } = run;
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

  async #write(writer: UfsStagingWriter, run: StagingRun): Promise<Staged> {
    const { blocks, content, object } = run.file;
    if (content !== undefined) await writer.write(content);
    const prefix = object?.prefix && prefixOf(object.prefix, blocks);
    let storedBytes = prefix && (await writer.reuse?.(prefix)) ? prefix.lengthBytes : 0;
    for await (const { blockId, length } of run.blocks()) {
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

function prefixOf(version: StoredPrefix, blocks: PersistFileRequest["blocks"]): UfsPrefix {
  const storedBytes = blocks.slice(0, version.blockCount).reduce((sum, one) => sum + one.length, 0);
  return { version, lengthBytes: version.isWhole ? version.lengthBytes : storedBytes };
}

export function responseOf(run: StagingRun, staged: Staged): PersistFileResponse {
  const { file: request, lengthBytes: length } = run;
  if (staged.kind === "file") return { length, ufsFingerprint: staged.fingerprint };
  // The bytes of a small object stay here, and need no receipt.
  const receipt =
    staged.kind === "inline"
      ? undefined
      : encodeReceipt({ fileId: request.fileId, lengthBytes: length, staged });
  return { length, ufsFingerprint: run.isLeased ? "" : expectedEtagOf(staged), receipt };
}
