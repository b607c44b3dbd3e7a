/**
 * The checkpoints in the journal's folder: the newest two, and one that is being fetched from a
 * peer.
 *
 * A file is named `checkpoint-<index>` only once all of it is checked and durable. Before a
 * checkpoint replaces the state it is read whole once more, since disks lose data. The newest
 * damaged one is kept for examination.
 * @module
 */

import { isRockpoolError, messageOf, RockpoolError } from "../../../base/common/errors.ts";
import type { MemberId } from "../../../base/common/ids.ts";
import { Mutex } from "../../../base/world/concurrency.ts";
import type { Clock } from "../../../base/world/ports.ts";
import type { Position, Snapshot } from "../../raft/messages.ts";
import type { CheckpointEvent } from "../api/journal_protocol.ts";
import { hex64 } from "../api/member_ids.ts";
import type { CheckpointChunk, PeerTransport } from "../api/peer_transport.ts";
import { type JournalFile, type JournalFileSystem, writeFully } from "../log/file_system.ts";
import type { Crc32c } from "../log/record.ts";
import {
  CHUNK_BYTES,
  checkpointName,
  damagedName,
  indexOfDamagedName,
  indexOfName,
  isIncomingName,
  isUnfinishedName,
  type Manifest,
  readManifest,
  sealCheckpoint,
  verifyCheckpoint,
} from "./checkpoint_file.ts";

const KEPT = 2;
/**
 * A checkpoint that a peer is reading is kept this much longer, or a slow peer would start anew
 * with each new one.
 */
const READING_MS = 30_000;
/**
 * How long the result of a check stays valid. A peer's request times out before a large file is
 * checked; its next request, moments later, uses the result.
 */
const CHECK_COUNTS_MS = 5000;

export type Checkpoint = {
  readonly path: string;
  readonly snapshot: Snapshot;
  readonly imageBytes: number;
  readonly sizeBytes: number;
  lastReadMs: number;
  /** A check that is running or ended a short while ago. */
  check: { readonly isSound: Promise<boolean>; doneMs: number | null } | null;
};

type Source = { readonly id: MemberId; readonly address: string };

export type CheckpointStoreOptions = {
  readonly fileSystem: JournalFileSystem;
  readonly folder: string;
  readonly groupId: bigint;
  readonly crc32c: Crc32c;
  readonly clock: Clock;
  readonly onEvent: (event: CheckpointEvent) => void;
  /** Free space for the log that a fetched checkpoint must leave on the disk. */
  readonly reserveBytes?: number;
  /** A checkpoint was found damaged when a peer asked for it, and was removed. */
  readonly onLost?: () => void;
};

export class CheckpointStore {
  readonly #options: CheckpointStoreOptions;
  /** Sorted by index. */
  #known: Checkpoint[] = [];
  readonly #incoming = new Mutex();

  constructor(options: CheckpointStoreOptions) {
    this.#options = options;
  }

  /**
   * Lists the folder. Removes this master's unfinished checkpoints; keeps parts fetched from a
   * peer, to continue them.
   */
  async open(): Promise<void> {
    const { fileSystem, folder } = this.#options;
    this.#known = [];
    for (const name of fileSystem.listSync(folder)) {
      if (isUnfinishedName(name)) await fileSystem.remove(`${folder}/${name}`);
      const index = indexOfName(name);
      if (index === null) continue;
      const path = `${folder}/${name}`;
      const manifest = await this.#check(path, readManifest);
      if (manifest !== null) this.#note(path, manifest);
    }
    await this.#removeOldDamaged();
  }

  async #removeOldDamaged(): Promise<void> {
    const { fileSystem, folder } = this.#options;
    const damaged = fileSystem
      .listSync(folder)
      .flatMap((name) => {
        const index = indexOfDamagedName(name);
        return index === null ? [] : [{ name, index }];
      })
      .sort((a, b) => b.index - a.index);
    for (const { name } of damaged.slice(1)) await fileSystem.remove(`${folder}/${name}`);
  }

  /** Reads a checkpoint. If it is damaged: reports it, moves it aside, and returns null. */
  async #check(
    path: string,
    read: (file: JournalFile, path: string, crc32c: Crc32c) => Promise<Manifest>,
  ): Promise<Manifest | null> {
    const { fileSystem, folder, crc32c, groupId, onEvent } = this.#options;
    const file = fileSystem.openSync(path, "read");
    try {
      const manifest = await read(file, path, crc32c);
      if (manifest.groupId === groupId) return manifest;
      throw new RockpoolError("DATA_LOSS", `The checkpoint ${path} is another cluster's`);
    } catch (error) {
      const isReadError = error instanceof Error && "code" in error;
      if (!isRockpoolError(error, "DATA_LOSS") && !isReadError) throw error;
      onEvent({ kind: "checkpointDamaged", path, why: messageOf(error) });
    } finally {
      file.close();
    }
    await fileSystem.rename(path, damagedName(path));
    await fileSystem.syncFolder(folder);
    await this.#removeOldDamaged();
    return null;
  }

  #note(path: string, { snapshot, imageBytes }: Manifest): Checkpoint {
    const file = this.#options.fileSystem.openSync(path, "read");
    const sizeBytes = file.sizeSync();
    file.close();
    const lastReadMs = Number.NEGATIVE_INFINITY;
    const noted: Checkpoint = { path, snapshot, imageBytes, sizeBytes, lastReadMs, check: null };
    this.#known = [...this.#known.filter((each) => each.path !== path), noted].sort(
      (a, b) => a.snapshot.index - b.snapshot.index,
    );
    return noted;
  }

  newest(): Checkpoint | null {
    return this.#known.at(-1) ?? null;
  }

  /** The log may be trimmed up to this checkpoint, because there is a newer one too. */
  trimmable(): Checkpoint | null {
    return this.#known.at(-KEPT) ?? null;
  }

  /** The newest checkpoint after `index` and before `before` whose every byte is right. */
  async newestSound(index: number, before = Number.POSITIVE_INFINITY): Promise<Checkpoint | null> {
    for (;;) {
      const newest = this.#known.findLast(({ snapshot }) => snapshot.index < before);
      if (newest === undefined || newest.snapshot.index <= index) return null;
      if ((await this.#check(newest.path, verifyCheckpoint)) !== null) return newest;
      this.#known = this.#known.filter((each) => each !== newest);
    }
  }

  // — making —

  /** Path for a new image. */
  makingPath(index: number): string {
    return `${this.#options.folder}/${checkpointName(index)}.making`;
  }

  /** Makes a checkpoint of an image. It is durable on return. */
  async seal(makingPath: string, snapshot: Snapshot): Promise<Checkpoint> {
    const { fileSystem, groupId, crc32c } = this.#options;
    const file = fileSystem.openSync(makingPath, "readWrite");
    let manifest: Manifest;
    try {
      manifest = await sealCheckpoint(file, groupId, snapshot, crc32c);
    } finally {
      file.close();
    }
    return await this.#adopt(makingPath, manifest);
  }

  async #adopt(from: string, manifest: Manifest): Promise<Checkpoint> {
    const { fileSystem, folder } = this.#options;
    const path = `${folder}/${checkpointName(manifest.snapshot.index)}`;
    await fileSystem.rename(from, path);
    await fileSystem.syncFolder(folder);
    return this.#note(path, manifest);
  }

  async discard(path: string): Promise<void> {
    await this.#options.fileSystem.remove(path);
  }

  /** Removes all but the newest two. */
  async prune(): Promise<void> {
    const { fileSystem, folder, clock } = this.#options;
    const nowMs = clock.monotonicMs();
    const old = this.#known.slice(0, -KEPT).filter((each, at, all) => {
      const isBeingRead = at === all.length - 1 && nowMs - each.lastReadMs < READING_MS;
      return !isBeingRead;
    });
    if (old.length === 0) return;
    this.#known = this.#known.filter((each) => !old.includes(each));
    for (const { path } of old) await fileSystem.remove(path);
    await fileSystem.syncFolder(folder);
  }

  // — to and from peers —

  /** Reads part of a checkpoint file; null when there is none of that position. */
  async readPart(
    position: Position,
    offsetBytes: number,
    lengthBytes: number,
  ): Promise<{ readonly totalBytes: number; readonly bytes: Uint8Array } | null> {
    const found = this.#known.find(
      ({ snapshot }) => snapshot.index === position.index && snapshot.term === position.term,
    );
    if (found === undefined) return null;
    // A damaged checkpoint must not be offered: a peer would fetch it again and again.
    if (offsetBytes === 0 && !(await this.#isSound(found))) return null;
    found.lastReadMs = this.#options.clock.monotonicMs();
    const totalBytes = found.sizeBytes;
    const left = Math.max(0, totalBytes - offsetBytes);
    const bytes = new Uint8Array(Math.min(left, lengthBytes, CHUNK_BYTES));
    const file = this.#options.fileSystem.openSync(found.path, "read");
    try {
      const count = await file.read(bytes, offsetBytes);
      return { totalBytes, bytes: bytes.subarray(0, count) };
    } finally {
      file.close();
    }
  }

  /** Callers during a running check share it. */
  #isSound(found: Checkpoint): Promise<boolean> {
    const nowMs = this.#options.clock.monotonicMs();
    const { check: last } = found;
    if (last !== null && (last.doneMs === null || nowMs - last.doneMs < CHECK_COUNTS_MS))
      return last.isSound;
    found.lastReadMs = nowMs;
    const isSound = this.#checkWhole(found);
    found.check = { isSound, doneMs: null };
    return isSound;
  }

  async #checkWhole(found: Checkpoint): Promise<boolean> {
    let isSound = false;
    try {
      isSound = (await this.#check(found.path, verifyCheckpoint)) !== null;
    } catch (error) {
      found.check = null;
      throw error;
    }
    if (found.check !== null) found.check.doneMs = this.#options.clock.monotonicMs();
    if (isSound) return true;
    this.#known = this.#known.filter((each) => each !== found);
    this.#options.onLost?.();
    return false;
  }

  /**
   * Fetches a checkpoint from a peer. Continues an earlier try, checks the whole file, and makes it
   * durable.
   * @param isWanted asked after each part
   * @throws RockpoolError NOT_FOUND or UNAVAILABLE from the transport; CANCELLED when it is not
   * wanted any more; DATA_LOSS when the file is damaged (it is removed, and the next try starts
   * anew); RESOURCE_EXHAUSTED when the disk has no space for it beside the log; and errors of the
   * file system
   */
  fetch(
    transport: Pick<PeerTransport, "fetchCheckpoint">,
    from: Source,
    snapshot: Snapshot,
    isWanted: () => boolean,
  ): Promise<Checkpoint> {
    // A fetch of an ended session may still be writing to the same file.
    return this.#incoming.run(() => this.#fetch(transport, from, snapshot, isWanted));
  }

  async #fetch(
    transport: Pick<PeerTransport, "fetchCheckpoint">,
    from: Source,
    snapshot: Snapshot,
    isWanted: () => boolean,
  ): Promise<Checkpoint> {
    const { fileSystem, folder, crc32c, clock, onEvent } = this.#options;
    const beganMs = clock.monotonicMs();
    const { index } = snapshot;
    const own = this.newest();
    if (own !== null && own.snapshot.index >= index) {
      const sound = await this.newestSound(index - 1);
      if (sound !== null) return sound;
    }
    // Images of one position differ between peers in their bytes, so each peer's has its own file.
    const name = `${checkpointName(index)}-${hex64(from.id)}.incoming`;
    await this.#removeOtherIncoming(name);
    const path = `${folder}/${name}`;
    const file = fileSystem.existsSync(path)
      ? fileSystem.openSync(path, "readWrite")
      : await fileSystem.create(path);
    let manifest: Manifest;
    try {
      const offsetBytes = file.sizeSync();
      await rewrite(file);
      onEvent({ kind: "checkpointFetching", index, fromAddress: from.address, offsetBytes });
      await this.#fill(file, transport, from.id, snapshot, isWanted);
      await file.datasync();
      manifest = await this.#verifyIncoming(file, path, snapshot, crc32c);
    } finally {
      file.close();
    }
    const made = await this.#adopt(path, manifest);
    const tookMs = Math.round(clock.monotonicMs() - beganMs);
    onEvent({ kind: "checkpointFetched", index, sizeBytes: made.sizeBytes, tookMs });
    return made;
  }

  async #removeOtherIncoming(kept: string): Promise<void> {
    const { fileSystem, folder } = this.#options;
    for (const name of fileSystem.listSync(folder))
      if (isIncomingName(name) && name !== kept) await fileSystem.remove(`${folder}/${name}`);
  }

  async #fill(
    file: JournalFile,
    transport: Pick<PeerTransport, "fetchCheckpoint">,
    from: MemberId,
    { index, term }: Position,
    isWanted: () => boolean,
  ): Promise<void> {
    let isSpaceKnown = false;
    for (let offsetBytes = file.sizeSync(); ;) {
      if (!isWanted())
        throw new RockpoolError("CANCELLED", `The checkpoint of entry ${index} is not wanted now`);
      const position = { index, term };
      const chunk: CheckpointChunk = await transport.fetchCheckpoint(
        from,
        position,
        offsetBytes,
        CHUNK_BYTES,
      );
      // The peer's file is another one than before: start anew.
      if (offsetBytes > chunk.totalBytes) {
        await file.truncate(0);
        offsetBytes = 0;
        continue;
      }
      if (chunk.bytes.length === 0 && offsetBytes < chunk.totalBytes)
        throw new RockpoolError("UNAVAILABLE", `The checkpoint of entry ${index} ended early`);
      if (!isSpaceKnown) await this.#requireSpace(index, chunk.totalBytes, offsetBytes);
      isSpaceKnown = true;
      await writeFully(file, chunk.bytes, offsetBytes);
      offsetBytes += chunk.bytes.length;
      if (offsetBytes >= chunk.totalBytes) return;
    }
  }

  /** Refuses a checkpoint that would take the space that the log needs. */
  async #requireSpace(index: number, totalBytes: number, offsetBytes: number): Promise<void> {
    const { fileSystem, folder, reserveBytes = 0 } = this.#options;
    const freeBytes = await fileSystem.freeBytes(folder);
    if (freeBytes >= totalBytes - offsetBytes + reserveBytes) return;
    throw new RockpoolError(
      "RESOURCE_EXHAUSTED",
      `The checkpoint of entry ${index} has ${totalBytes} B, of which ${offsetBytes} B are here, and the disk of ${folder} has ${freeBytes} B free`,
      "Free space on the disk of the journal; it is tried again by itself",
    );
  }

  async #verifyIncoming(
    file: JournalFile,
    path: string,
    { index, term }: Position,
    crc32c: Crc32c,
  ): Promise<Manifest> {
    const { fileSystem, groupId, onEvent } = this.#options;
    try {
      const manifest = await verifyCheckpoint(file, path, crc32c);
      const { snapshot } = manifest;
      if (snapshot.index === index && snapshot.term === term && manifest.groupId === groupId)
        return manifest;
      throw new RockpoolError("DATA_LOSS", `The checkpoint ${path} is not the one asked for`);
    } catch (error) {
      if (!isRockpoolError(error, "DATA_LOSS")) throw error;
      onEvent({ kind: "checkpointDamaged", path, why: error.message });
      await fileSystem.remove(path);
      throw error;
    }
  }

  /** Removes partly fetched checkpoints, after a running fetch has ended. */
  dropIncoming(): Promise<void> {
    return this.#incoming.run(() => this.#removeOtherIncoming(""));
  }
}

/**
 * Writes a file once more as it is. An earlier process may have written parts that are only in the
 * page cache. After a failed sync those count as clean, so the next sync would succeed without
 * writing them.
 */
async function rewrite(file: JournalFile): Promise<void> {
  const sizeBytes = file.sizeSync();
  const bytes = new Uint8Array(Math.min(CHUNK_BYTES, sizeBytes));
  for (let at = 0; at < sizeBytes;) {
    const count = await file.read(bytes.subarray(0, Math.min(bytes.length, sizeBytes - at)), at);
    if (count === 0) return;
    await writeFully(file, bytes.subarray(0, count), at);
    at += count;
  }
}
