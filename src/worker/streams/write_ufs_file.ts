/**
 * Writes a client's bytes into a file of the under store.
 *
 * A client that committed a file but got no answer writes it again, usually through another worker.
 * The first worker may have completed the file before it died. So for a repeated write, an existing
 * file is compared with the client's bytes. If they are equal, the write succeeds; if not, the file
 * belongs to somebody else, and is left alone.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../common/errors.ts";
import { markFullStore } from "../../common/full_store.ts";
import { orNull } from "../../common/or_null.ts";
import type { WriteRequestCommand, WriteResponseInit } from "../../proto/gen/block_worker.ts";
import type { UfsReader } from "../../ufs/under_file_system.ts";
import type { WorkerCounters } from "../api/worker_api.ts";
import type { BlockStore } from "../store/block_store.ts";
import type { Mounts } from "./mounts.ts";
import type { NamespaceCheck } from "./removed_file.ts";

/** Target of one WriteBlock stream. */
export interface Sink {
  append(bytes: Uint8Array): Promise<void>;
  flush(): Promise<void>;
  /**
   * @param isWithFile whether the client commits a block's length when it completes the file
   * @returns the last message to send on the stream; null for none
   */
  commit(isWithFile: boolean): Promise<WriteResponseInit | null>;
  /** Gives up the write and leaves no file. Does nothing after a commit. */
  abort(): Promise<void>;
}

const MODE_DEFAULT = 0o644;

type Deps = {
  readonly mounts: Mounts;
  readonly counters: WorkerCounters;
  readonly store: Pick<BlockStore, "noteWriteThrough">;
};

/**
 * @param isRepeat whether the client has already committed the same bytes to this path without
 * getting an answer
 * @param confirm called before the commit, and again right before the file gets its name
 */
export async function openUfsSink(
  { createUfsFileOptions: options }: WriteRequestCommand,
  { mounts, counters, store }: Deps,
  isRepeat: boolean,
  confirm: NamespaceCheck,
): Promise<Sink> {
  const { ufs, path } = await mounts.locate(options?.mountId, options?.ufsPath, "write");
  const there = isRepeat ? await orNull(ufs.open(path)) : null;
  if (there !== null) return compareWith(there, path, async () => ufs.sync?.(path));
  // HDFS charges a whole block for each open file, so its room may be back in a moment.
  const refuse = ufs.type === "hdfs" ? (error: unknown) => Promise.reject(error) : markFullStore;
  let isCommitting = false;
  const create = ufs.create(path, {
    owner: options?.owner ?? "",
    group: options?.group ?? "",
    // Without the bits that let others run a program as its owner.
    mode: (options?.mode ?? MODE_DEFAULT) & 0o777,
    // Stores also call it for each missing folder.
    confirm: () => (isCommitting ? confirm().then(() => {}) : undefined),
  });
  const writer = await (isRepeat ? create.catch(lookAgain) : create).catch(refuse);
  let lengthBytes = 0;
  let isOver = false;
  return {
    append: async (bytes) => {
      await writer.write(bytes).catch(refuse);
      lengthBytes += bytes.length;
      counters.bytesWrittenUfs += bytes.length;
      store.noteWriteThrough();
    },
    flush: async () => {},
    commit: async () => {
      // A wait for the leader within the store's call would take one of its few lanes.
      const fileId = await confirm();
      isCommitting = true;
      const commit = writer.commit().catch(refuse);
      mounts.written.note(options?.ufsPath ?? "", fileId, commit);
      const { fingerprint } = await (isRepeat ? commit.catch(lookAgain) : commit);
      isOver = true;
      return { offset: lengthBytes, contentHash: fingerprint };
    },
    abort: async () => {
      if (isOver) return;
      isOver = true;
      await writer.abort();
    },
  };
}

/**
 * The file appeared while it was being written again: the first write may just have ended. Asks the
 * client to repeat, which then compares the bytes.
 */
function lookAgain(error: unknown): never {
  if (!isRockpoolError(error, "ALREADY_EXISTS")) throw error;
  throw new RockpoolError("UNAVAILABLE", error.message, "Write the same again");
}

/** @param sync makes the name durable, which the first worker may not have done */
function compareWith(reader: UfsReader, path: string, sync: () => Promise<void>): Sink {
  const refuse = () =>
    new RockpoolError(
      "ALREADY_EXISTS",
      `${path} exists in the under store, with other bytes than were written`,
      "Choose another name, or remove it",
    );
  let lengthBytes = 0;
  return {
    append: async (bytes) => {
      const there = Buffer.allocUnsafe(bytes.length);
      const count = await reader.read(there, lengthBytes);
      if (count < bytes.length || !there.equals(bytes)) throw refuse();
      lengthBytes += bytes.length;
    },
    flush: async () => {},
    commit: async () => {
      const { lengthBytes: wholeBytes, fingerprint } = reader.version;
      if (wholeBytes !== lengthBytes) throw refuse();
      await sync();
      return { offset: lengthBytes, contentHash: fingerprint };
    },
    abort: () => reader.close(),
  };
}
