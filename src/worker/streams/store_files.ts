/**
 * Reads ranges of blocks from their files in the under stores, and refuses a file whose version is
 * not the one that the masters know.
 *
 * When another program changes a file in its store, the masters give the file a new id as soon as
 * they notice, and a block's id contains its file's id. So readers never mix two versions, as long
 * as all bytes read for an id are of the version that the masters knew when they gave out the id. A
 * worker that finds another version asks the masters to compare the file, and fails with
 * OUT_OF_RANGE. After this status Alluxio's clients, too, give up the stream and look the file up
 * again; after any other they would retry for minutes.
 * @module
 */
import { BoundedMap } from "../../common/bounded_map.ts";
import { isOfDate } from "../../common/dated_version.ts";
import { isRockpoolError, RockpoolError } from "../../common/errors.ts";
import { type BlockId, fileIdOfBlock, type InodeId } from "../../common/ids.ts";
import { FileSystemMasterWorkerService } from "../../proto/gen/file_system_master.ts";
import type { OpenUfsBlockOptions } from "../../proto/gen/protocol.ts";
import { isFinal } from "../../ufs/store_error.ts";
import type { PinnedVersion, UfsReader, UfsVersion } from "../../ufs/under_file_system.ts";
import type { LeaderCalls } from "../api/worker_api.ts";
import type {
  ColdBlock,
  FileLayout,
  StorePlace as Place,
  StoreReads,
} from "../fetch/cold_block.ts";
import type { Attempt } from "../fetch/range_scheduler.ts";
import type { Mounts } from "./mounts.ts";

/** Remembered fingerprints. Only bounds memory: for a forgotten one the masters are asked again. */
const KNOWN_MAX = 10_000;

/**
 * The version of a file that the masters know. `fingerprint` is "" when they know only the length.
 */
type Known = {
  readonly fingerprint: string;
  readonly lengthBytes: number | undefined;
  readonly blockBytes: number;
  /** Whether the file still has the path that was opened. */
  readonly isInPlace: boolean;
};

/** Facts about a file id, whose version never changes. */
type Memo = {
  /** The first answer of the masters, and the path about which they were asked. */
  readonly told: Known;
  readonly toldPath: string;
  readonly layout: FileLayout | null;
  /** The condition of reads; null: each needs the file's status. */
  pinned: PinnedVersion | null;
  /** Length and fingerprint, as this machine sees them, that match the masters' version. */
  verified: PinnedVersion | null;
};

type Range = {
  readonly into: Uint8Array;
  readonly positionBytes: number;
  readonly attempt: Attempt;
};

export class StoreFiles implements StoreReads {
  readonly #mounts: Pick<Mounts, "locate">;
  readonly #calls: Pick<LeaderCalls, "unary">;
  readonly #known = new BoundedMap<InodeId, Memo>(KNOWN_MAX);
  readonly #asking = new Map<InodeId, Promise<Memo>>();

  constructor(mounts: Pick<Mounts, "locate">, calls: Pick<LeaderCalls, "unary">) {
    this.#mounts = mounts;
    this.#calls = calls;
  }

  /** @throws RockpoolError OUT_OF_RANGE when the store has another version than the block's */
  async read(
    block: ColdBlock,
    into: Uint8Array,
    positionBytes: number,
    attempt: Attempt,
  ): Promise<number> {
    const { id: blockId, place } = block;
    const range = { into, positionBytes: block.offsetBytes + positionBytes, attempt };
    try {
      return await this.#readAt(blockId, place, range);
    } catch (error) {
      const mayBeElsewhere =
        isRockpoolError(error, "NOT_FOUND") || isRockpoolError(error, "UNAVAILABLE");
      if (!mayBeElsewhere) throw error;
      const now = await this.placeOf(blockId).catch(() => place);
      if (now.ufsPath === undefined || now.ufsPath === place.ufsPath) throw error;
      return this.#readAt(blockId, now, range);
    }
  }

  /** The place that the masters know, since others may rename a file while a client reads it. */
  async placeOf(blockId: BlockId): Promise<Place> {
    const info = await this.#infoOf(fileIdOfBlock(blockId), false);
    return { mountId: info?.mountId, ufsPath: info?.ufsPath };
  }

  /**
   * Where a block is in its file in the under store; null while the file is not persisted.
   * @throws RockpoolError OUT_OF_RANGE when the masters no longer know the file
   */
  async persistedPlaceOf(blockId: BlockId): Promise<OpenUfsBlockOptions | null> {
    const info = await this.#infoOf(fileIdOfBlock(blockId), false).catch((error: unknown) => {
      throw isRockpoolError(error, "NOT_FOUND") ? versionGone("The file", error) : error;
    });
    const index = info?.blockIds.indexOf(blockId) ?? -1;
    if (info?.persistenceState !== "PERSISTED" || index < 0) return null;
    const { mountId, ufsPath, blockSizeBytes = 0, length = 0 } = info;
    const offsetInFile = index * blockSizeBytes;
    const blockSize = Math.min(blockSizeBytes, length - offsetInFile);
    return { mountId, ufsPath, offsetInFile, blockSize };
  }

  layoutOf(blockId: BlockId): FileLayout | null {
    return this.#known.get(fileIdOfBlock(blockId))?.layout ?? null;
  }

  async #readAt(blockId: BlockId, { mountId, ufsPath }: Place, range: Range): Promise<number> {
    const { ufs, path } = await this.#mounts.locate(mountId, ufsPath, "read");
    const file = { id: fileIdOfBlock(blockId), ufsPath: ufsPath ?? path };
    const remembered = this.#known.get(file.id);
    const memo = remembered ?? (await this.#learn(file));
    const { onThrottled } = range.attempt;
    const { pinned } = memo;
    if (pinned !== null && ufs.openVersion !== undefined)
      try {
        return await readAndClose(await ufs.openVersion(path, pinned, onThrottled), range);
      } catch (error) {
        if (!isFinal(error)) throw error;
        // The file's status tells why. It may only have been copied, and have a new fingerprint.
      }
    const open = () => this.#honest(file, () => ufs.open(path));
    const reader = await open();
    try {
      const isJustTold =
        remembered === undefined &&
        memo.verified === null &&
        memo.toldPath === file.ufsPath &&
        isVersion(memo.told, reader.version);
      if (!isJustTold) await this.#check(file, memo, reader.version, open);
      memo.verified = reader.version;
    } catch (error) {
      await reader.close();
      throw error;
    }
    const count = await this.#honest(file, () => readAndClose(reader, range));
    // A store that has refused the right version is not asked in that way again.
    if (pinned !== null) memo.pinned = isSame(pinned, reader.version) ? null : reader.version;
    return count;
  }

  /** The parallel first reads of a file share one request to the leader. */
  #learn(file: File): Promise<Memo> {
    const known = this.#asking.get(file.id);
    if (known !== undefined) return known;
    const remember = (told: Known): Memo => {
      const { fingerprint, lengthBytes, blockBytes } = told;
      const hasLength = lengthBytes !== undefined;
      const layout = hasLength && blockBytes > 0 ? { lengthBytes, blockBytes } : null;
      const pinned = hasLength && fingerprint !== "" ? { fingerprint, lengthBytes } : null;
      const memo = { told, toldPath: file.ufsPath, layout, pinned, verified: pinned };
      this.#known.set(file.id, memo);
      return memo;
    };
    const asking = this.#ask(file, false)
      .then(remember)
      .finally(() => this.#asking.delete(file.id));
    this.#asking.set(file.id, asking);
    return asking;
  }

  async #check(
    file: File,
    memo: Memo,
    version: UfsVersion,
    open: () => Promise<UfsReader>,
  ): Promise<void> {
    if (memo.verified !== null && isSame(memo.verified, version)) return;
    const known = await this.#ask(file, false);
    // Where the masters know only the length, the version that was read first counts.
    if (
      known.fingerprint === "" &&
      known.lengthBytes === version.lengthBytes &&
      memo.verified !== null &&
      !version.formerFingerprints.includes(memo.verified.fingerprint)
    )
      throw changedUnnoticed(file.ufsPath);
    if (!isVersion(known, version)) {
      const compared = await this.#ask(file, true);
      if (!isVersion(compared, version) && !(await isSameButNumber(compared, version, open)))
        throw new RockpoolError(
          "UNAVAILABLE",
          `${file.ufsPath} is being changed in the under store`,
          "Read it again when it is written",
        );
    }
  }

  async #infoOf(fileId: InodeId, isCompared: boolean) {
    const { GetFileInfo } = FileSystemMasterWorkerService.methods;
    return (await this.#calls.unary(GetFileInfo, { fileId, options: { isCompared } })).fileInfo;
  }

  /**
   * @throws RockpoolError OUT_OF_RANGE when the masters no longer know this id, or find now that
   * the file was changed or removed
   */
  async #ask({ id, ufsPath }: File, isCompared: boolean): Promise<Known> {
    try {
      const info = await this.#infoOf(id, isCompared);
      const isInPlace = (info?.ufsPath ?? ufsPath) === ufsPath;
      return {
        fingerprint: info?.ufsFingerprint ?? "",
        lengthBytes: info?.length,
        blockBytes: info?.blockSizeBytes ?? 0,
        isInPlace,
      };
    } catch (error) {
      if (!isRockpoolError(error, "NOT_FOUND")) throw error;
      this.#known.delete(id);
      throw versionGone(ufsPath, error);
    }
  }

  /**
   * Runs `work`. When the store says that the file is missing or changed, has the masters compare
   * it.
   */
  async #honest<T>(file: File, work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      if (isRockpoolError(error, "NOT_FOUND") || isRockpoolError(error, "FAILED_PRECONDITION"))
        await this.#ask(file, true);
      throw error;
    }
  }
}

type File = { readonly id: InodeId; readonly ufsPath: string };

const isSame = (a: PinnedVersion, b: PinnedVersion) =>
  a.fingerprint === b.fingerprint && a.lengthBytes === b.lengthBytes;

async function readAndClose(reader: UfsReader, { into, positionBytes, attempt }: Range) {
  try {
    return await reader.read(into, positionBytes, attempt.signal);
  } finally {
    await reader.close();
  }
}

function changedUnnoticed(ufsPath: string): RockpoolError {
  const remedy = "Evict its metadata with `fs rm --alluxioOnly`, and open it again";
  const message = `${ufsPath} was changed in the under store after a part of it was read. ${remedy}`;
  return new RockpoolError("OUT_OF_RANGE", message, remedy);
}

function versionGone(name: string, cause: unknown): RockpoolError {
  const remedy = "Open the file again to read what is there now";
  return new RockpoolError(
    "OUT_OF_RANGE",
    `${name} was changed or removed since it was opened, and the rest of its former version is gone. ${remedy}`,
    remedy,
    { cause },
  );
}

/** A gateway keeps the etag of a file that others change in its folder. */
function hasLength(known: Known, { lengthBytes }: UfsVersion): boolean {
  return known.lengthBytes === undefined || known.lengthBytes === lengthBytes;
}

/** Length and time count only at the file's present path: another file may have the same. */
function isVersion(known: Known, found: UfsVersion): boolean {
  const { fingerprint } = known;
  const { lengthBytes, lastModifiedMs = 0 } = found;
  if (!hasLength(known, found)) return false;
  if (fingerprint !== "" && [found.fingerprint, ...found.formerFingerprints].includes(fingerprint))
    return true;
  return (
    known.isInPlace &&
    (fingerprint === "" || isOfDate(fingerprint, { lastModifiedMs, lengthBytes }))
  );
}

/**
 * A fingerprint may contain a file number that differs between machines. The rest (`stem`) is
 * enough if the masters have just found the file unchanged at this path, and the opened one is
 * still there.
 */
async function isSameButNumber(
  compared: Known,
  found: UfsVersion,
  open: () => Promise<UfsReader>,
): Promise<boolean> {
  const isAlike = hasLength(compared, found) && compared.fingerprint.startsWith(found.stem);
  if (!compared.isInPlace || !isAlike) return false;
  const now = await open();
  await now.close();
  return now.version.fingerprint === found.fingerprint;
}
