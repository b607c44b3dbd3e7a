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
 *
 * An edited file keeps its id while the store gets new revisions. So the masters are asked about
 * each of its blocks: at which offset it is, and which stored versions have it.
 * @module
 */

import { BoundedMap } from "../../base/common/bounded_map.ts";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { type BlockId, fileIdOfBlock, type InodeId, sequenceOf } from "../../base/common/ids.ts";
import { isBlockStored, serialOf, storedRevisionIn } from "../../base/common/revisions.ts";
import { FileSystemMasterWorkerService } from "../../network/proto/gen/file_system_master.ts";
import type { OpenUfsBlockOptions } from "../../network/proto/gen/protocol.ts";
import { isFinal } from "../../ufs/store_error.ts";
import type { ReadListener, UfsReader } from "../../ufs/under_file_system.ts";
import {
  compareVersion,
  type FoundFile,
  type StoreVersion,
  versionOfFile,
} from "../../ufs/version.ts";
import type { LeaderCalls } from "../api/worker_api.ts";
import type { ColdBlock, FileLayout, StorePlace as Place } from "../fetch/cold_block.ts";
import type { Mounts } from "./mounts.ts";

/** Remembered fingerprints. Only bounds memory: for a forgotten one the masters are asked again. */
const KNOWN_MAX = 10_000;

/** What the masters know of a file. */
type FileFacts = {
  readonly ufsFingerprint: string;
  readonly lengthBytes: number | undefined;
  readonly blockBytes: number;
  /** Whether the file still has the path that was opened. */
  readonly isInPlace: boolean;
  readonly isPersisted?: boolean;
  /** Set for an edited file, where the answer holds for one block only. */
  readonly block?: { readonly id: BlockId; readonly offsetBytes: number };
};

export type Located = {
  /** The block itself, or the one that appends have made of it. */
  readonly currentId: BlockId;
  /** Null while the under store does not have that block. */
  readonly place: OpenUfsBlockOptions | null;
};

/** Facts about the original version of a file, or about one block of an edited file. */
type Memo = {
  /** The first answer of the masters, and the path about which they were asked. */
  readonly told: FileFacts;
  readonly toldPath: string;
  readonly layout: FileLayout | null;
  /** The condition of reads; null: each needs the file's status. */
  pinned: StoreVersion | null;
  /** Length and fingerprint, as this machine sees them, that match the masters' version. */
  verified: StoreVersion | null;
};

type Range = {
  readonly into: Uint8Array;
  readonly positionBytes: number;
  readonly attempt: ReadListener & { readonly signal: AbortSignal };
};

export class StoreFiles {
  readonly #mounts: Pick<Mounts, "locate">;
  readonly #calls: Pick<LeaderCalls, "unary">;
  readonly #known = new BoundedMap<InodeId | BlockId, Memo>(KNOWN_MAX);
  readonly #asking = new Map<InodeId, Promise<unknown>>();

  constructor(mounts: Pick<Mounts, "locate">, calls: Pick<LeaderCalls, "unary">) {
    this.#mounts = mounts;
    this.#calls = calls;
  }

  /** @throws RockpoolError OUT_OF_RANGE when the store has another version than the block's */
  async read(
    block: ColdBlock,
    into: Uint8Array,
    positionBytes: number,
    attempt: Range["attempt"],
  ): Promise<number> {
    const { id: blockId, place } = block;
    const range = { into, positionBytes, attempt };
    try {
      return await this.#readAt(block, place, range);
    } catch (error) {
      const mayBeElsewhere =
        isRockpoolError(error, "NOT_FOUND") || isRockpoolError(error, "UNAVAILABLE");
      if (!mayBeElsewhere) throw error;
      const now = await this.placeOf(blockId).catch(() => place);
      if (now.ufsPath === undefined || now.ufsPath === place.ufsPath) throw error;
      return this.#readAt(block, now, range);
    }
  }

  /** The place that the masters know, since others may rename a file while a client reads it. */
  async placeOf(blockId: BlockId): Promise<Place> {
    const { fileInfo: info } = await this.#infoOf(blockId, false);
    return { mountId: info?.mountId, ufsPath: info?.ufsPath };
  }

  /** @throws RockpoolError OUT_OF_RANGE when no file has the block's bytes any more */
  async locate(blockId: BlockId, signal?: AbortSignal): Promise<Located> {
    const answer = await this.#infoOf(blockId, false, signal).catch((error: unknown) => {
      throw isRockpoolError(error, "NOT_FOUND") ? versionGone("The file", error) : error;
    });
    const { fileInfo: info, editedBlock: edited } = answer;
    const currentId = (edited?.currentId ?? blockId) as BlockId; // an id of the master
    const index = edited?.index ?? info?.blockIds.indexOf(blockId) ?? -1;
    if (info === undefined || index < 0 || !isBlockStored(currentId, storedRevisionIn(info)))
      return { currentId, place: null };
    const { mountId, ufsPath, blockSizeBytes = 0, length = 0 } = info;
    const offsetInFile = index * blockSizeBytes;
    const blockSize = edited?.lengthBytes ?? Math.min(blockSizeBytes, length - offsetInFile);
    return { currentId, place: { mountId, ufsPath, offsetInFile, blockSize } };
  }

  /** Whether the masters say that the under store has a block, with this length. */
  async isStored({ id, place, lengthBytes, fingerprint }: ColdBlock): Promise<boolean> {
    if (fingerprint !== undefined) return true;
    const file = { id: fileIdOfBlock(id), blockId: id, ufsPath: place.ufsPath ?? "" };
    const { told, layout } = await this.#learn(file);
    if (told.isPersisted === true && layout !== null) {
      const restBytes = layout.lengthBytes - sequenceOf(id) * layout.blockBytes;
      return lengthBytes === Math.min(layout.blockBytes, restBytes);
    }
    const located = await this.locate(id);
    return located.currentId === id && located.place?.blockSize === lengthBytes;
  }

  /** As the masters have told it for an earlier read; else null. */
  layoutOf(blockId: BlockId): FileLayout | null {
    return this.#memoOf(blockId)?.layout ?? null;
  }

  #memoOf(blockId: BlockId): Memo | undefined {
    const original = serialOf(blockId) === 0 ? this.#known.get(fileIdOfBlock(blockId)) : undefined;
    return this.#known.get(blockId) ?? original;
  }

  async #readAt(block: ColdBlock, { mountId, ufsPath }: Place, inBlock: Range): Promise<number> {
    const { ufs, path } = await this.#mounts.locate(mountId, ufsPath, "read");
    const file = { id: fileIdOfBlock(block.id), blockId: block.id, ufsPath: ufsPath ?? path };
    const { objects } = ufs.capabilities;
    const remembered =
      this.#memoOf(block.id) ??
      this.#rememberNamed(file, block) ??
      (objects && this.#rememberVersion(file, block));
    let memo = remembered ?? (await this.#learn(file));
    // Alluxio's client derives the offset from the id, which is wrong for the block of an edit.
    const { offsetBytes } = memo.told.block ?? block;
    const range = { ...inBlock, positionBytes: offsetBytes + inBlock.positionBytes };
    const { pinned } = memo;
    if (pinned !== null && objects !== undefined)
      try {
        return await readAndClose(await objects.openVersion(path, pinned, range.attempt), range);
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
      if (!isJustTold) memo = await this.#check(file, memo, reader.version, open);
      memo.verified = versionOfFile(reader.version);
    } catch (error) {
      await reader.close();
      throw error;
    }
    const count = await this.#honest(file, () => readAndClose(reader, range));
    // A store that has refused the right version is not asked in that way again.
    if (pinned !== null)
      memo.pinned = isSame(pinned, reader.version) ? null : versionOfFile(reader.version);
    return count;
  }

  /** The parallel first reads of a file share one request to the leader. */
  async #learn(file: File): Promise<Memo> {
    const shared = this.#asking.get(file.id);
    if (shared !== undefined) await Promise.allSettled([shared]);
    const known = this.#memoOf(file.blockId);
    if (known !== undefined) return known;
    const asking = this.#ask(file, false)
      .then((told) => this.#remember(file, told))
      .finally(() => this.#asking.delete(file.id));
    this.#asking.set(file.id, asking);
    return asking;
  }

  /** The masters have told the version to the reader. */
  #rememberNamed(file: File, { fingerprint, lengthBytes }: ColdBlock): Memo | undefined {
    if (fingerprint === undefined) return undefined;
    return this.#remember(file, {
      ufsFingerprint: fingerprint,
      lengthBytes,
      blockBytes: lengthBytes,
      isInPlace: false,
    });
  }

  /**
   * The same for a file whose reader has no lease, or that has several blocks. Only for objects: in
   * a folder the masters also compare ctimes, so they may know of a change that no worker sees.
   */
  #rememberVersion(file: File, { version }: ColdBlock): Memo | undefined {
    if (version === undefined) return undefined;
    const { fingerprint: ufsFingerprint, lengthBytes, blockBytes } = version;
    const facts = { ufsFingerprint, lengthBytes, blockBytes };
    return this.#remember(file, { ...facts, isInPlace: false, isPersisted: true });
  }

  #remember(file: File, told: FileFacts): Memo {
    const { ufsFingerprint, lengthBytes, blockBytes, block } = told;
    const hasLength = lengthBytes !== undefined;
    const layout =
      hasLength && blockBytes > 0 && block === undefined ? { lengthBytes, blockBytes } : null;
    const pinned = hasLength && ufsFingerprint !== "" ? { ufsFingerprint, lengthBytes } : null;
    const memo = { told, toldPath: file.ufsPath, layout, pinned, verified: pinned };
    this.#known.set(block?.id ?? file.id, memo);
    return memo;
  }

  /** @returns the memo for which the version is verified */
  async #check(
    file: File,
    memo: Memo,
    version: FoundFile,
    open: () => Promise<UfsReader>,
  ): Promise<Memo> {
    if (memo.verified !== null && isSame(memo.verified, version)) return memo;
    let known = await this.#ask(file, false, version);
    // Where the masters know only the length, the version that was read first counts.
    if (
      known.ufsFingerprint === "" &&
      known.lengthBytes === version.lengthBytes &&
      memo.verified !== null &&
      compareVersion(memo.verified, version) !== "same"
    )
      throw changedUnnoticed(file.ufsPath);
    if (!isVersion(known, version)) {
      known = await this.#ask(file, true, version);
      if (!isVersion(known, version) && !(await isSameButNumber(known, version, open)))
        throw new RockpoolError(
          "UNAVAILABLE",
          `${file.ufsPath} is being changed in the under store`,
          "Read it again when it is written",
        );
    }
    if (known.block === undefined) return memo;
    this.#known.delete(file.id);
    return this.#remember(file, known);
  }

  #infoOf(blockId: BlockId, isCompared: boolean, signal?: AbortSignal) {
    const { GetFileInfo } = FileSystemMasterWorkerService.methods;
    const request = { fileId: fileIdOfBlock(blockId), options: { isCompared, blockId } };
    return this.#calls.unary(GetFileInfo, request, signal && { signal });
  }

  /**
   * @param found selects among several versions that have the block
   * @throws RockpoolError OUT_OF_RANGE when the masters no longer know this id, or find now that
   * the file was changed or removed
   */
  async #ask(
    { id, blockId, ufsPath }: File,
    isCompared: boolean,
    found?: FoundFile,
  ): Promise<FileFacts> {
    try {
      const { fileInfo: info, editedBlock } = await this.#infoOf(blockId, isCompared);
      const known = {
        ufsFingerprint: info?.ufsFingerprint ?? "",
        lengthBytes: info?.length,
        blockBytes: info?.blockSizeBytes ?? 0,
        isInPlace: (info?.ufsPath ?? ufsPath) === ufsPath,
        isPersisted: info?.persistenceState === "PERSISTED",
      };
      if (editedBlock === undefined) return known;
      const block = { id: blockId, offsetBytes: editedBlock.index * known.blockBytes };
      const versions = editedBlock.versions.map(({ fingerprint, lengthBytes }) => ({
        ...known,
        ufsFingerprint: fingerprint,
        lengthBytes,
        block,
      }));
      const best = versions.find((version) => found && isVersion(version, found)) ?? versions[0];
      if (best === undefined) throw versionGone(ufsPath, null);
      return best;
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

type File = { readonly id: InodeId; readonly blockId: BlockId; readonly ufsPath: string };

const isSame = (a: StoreVersion, b: FoundFile) =>
  a.ufsFingerprint === b.fingerprint && a.lengthBytes === b.lengthBytes;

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

function matchOf({ ufsFingerprint, lengthBytes }: FileFacts, found: FoundFile) {
  return compareVersion({ ufsFingerprint, lengthBytes: lengthBytes ?? found.lengthBytes }, found);
}

/** Length and time count only at the file's present path: another file may have the same. */
function isVersion(known: FileFacts, found: FoundFile): boolean {
  const match = matchOf(known, found);
  return match === "same" || (match === "presumed" && known.isInPlace);
}

/**
 * A fingerprint may contain a file number that differs between machines. The rest is
 * enough if the masters have just found the file unchanged at this path, and the opened one is
 * still there.
 */
async function isSameButNumber(
  compared: FileFacts,
  found: FoundFile,
  open: () => Promise<UfsReader>,
): Promise<boolean> {
  if (!compared.isInPlace || matchOf(compared, found) !== "otherInode") return false;
  const now = await open();
  await now.close();
  return now.version.fingerprint === found.fingerprint;
}
