/**
 * Opens files of the under stores to read blocks from them, and refuses a file whose version is not
 * the one that the masters know.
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
import type { UfsReader, UfsVersion } from "../../ufs/under_file_system.ts";
import type { LeaderCalls } from "../api/worker_api.ts";
import type { Mounts } from "./mounts.ts";

/** Remembered fingerprints. Only bounds memory: for a forgotten one the masters are asked again. */
const KNOWN_MAX = 10_000;

type Place = Pick<OpenUfsBlockOptions, "mountId" | "ufsPath">;

/**
 * The version of a file that the masters know. `fingerprint` is "" when they know only the length.
 */
type Known = {
  readonly fingerprint: string;
  readonly lengthBytes: number | undefined;
  /** Whether the file still has the path that was opened. */
  readonly isInPlace: boolean;
};

export class StoreFiles {
  readonly #mounts: Pick<Mounts, "locate">;
  readonly #calls: Pick<LeaderCalls, "unary">;
  /**
   * Lengths and fingerprints, as this machine sees them, that matched the masters' version. The
   * version of an id never changes.
   */
  readonly #right = new BoundedMap<InodeId, string>(KNOWN_MAX);

  constructor(mounts: Pick<Mounts, "locate">, calls: Pick<LeaderCalls, "unary">) {
    this.#mounts = mounts;
    this.#calls = calls;
  }

  /**
   * Opens the file that a block is part of.
   * @throws RockpoolError OUT_OF_RANGE, now or when it is read, when the store has another version
   * than the block's
   */
  async open(blockId: BlockId, place: Place): Promise<UfsReader> {
    try {
      return await this.#openAt(blockId, place);
    } catch (error) {
      const mayBeElsewhere =
        isRockpoolError(error, "NOT_FOUND") || isRockpoolError(error, "UNAVAILABLE");
      if (!mayBeElsewhere) throw error;
      const now = await this.placeOf(blockId).catch(() => place);
      if (now.ufsPath === undefined || now.ufsPath === place.ufsPath) throw error;
      return this.#openAt(blockId, now);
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

  async #openAt(blockId: BlockId, { mountId, ufsPath }: Place): Promise<UfsReader> {
    const { ufs, path } = await this.#mounts.locate(mountId, ufsPath, "read");
    const file = { id: fileIdOfBlock(blockId), ufsPath: ufsPath ?? path };
    const asked = this.#right.get(file.id) === undefined ? this.#ask(file, false) : null;
    asked?.catch(() => {}); // thrown below by `#check`, unless `open` fails first
    const open = () => this.#honest(file, () => ufs.open(path));
    const reader = await open();
    try {
      await this.#check(file, reader.version, asked, open);
    } catch (error) {
      await reader.close();
      throw error;
    }
    return {
      version: reader.version,
      read: (into, positionBytes) => this.#honest(file, () => reader.read(into, positionBytes)),
      close: () => reader.close(),
    };
  }

  async #check(
    file: File,
    version: UfsVersion,
    asked: Promise<Known> | null,
    open: () => Promise<UfsReader>,
  ): Promise<void> {
    const seen = `${version.lengthBytes} ${version.fingerprint}`;
    if (this.#right.get(file.id) === seen) return;
    if (!isVersion(await (asked ?? this.#ask(file, false)), version)) {
      const compared = await this.#ask(file, true);
      if (!isVersion(compared, version) && !(await isSameButNumber(compared, version, open)))
        throw new RockpoolError(
          "UNAVAILABLE",
          `${file.ufsPath} is being changed in the under store`,
          "Read it again when it is written",
        );
    }
    this.#right.set(file.id, seen);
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
      return { fingerprint: info?.ufsFingerprint ?? "", lengthBytes: info?.length, isInPlace };
    } catch (error) {
      if (!isRockpoolError(error, "NOT_FOUND")) throw error;
      this.#right.delete(id);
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
