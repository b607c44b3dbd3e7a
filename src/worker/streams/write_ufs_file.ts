/**
 * Stages a client's bytes in the under store, and answers with a receipt (common/staging.ts).
 *
 * Only the leader has them named, so a stream that is late, repeated or revoked does no harm.
 * @module
 */
import { markFullStore } from "../../base/common/full_store.ts";
import type { NewHeaders } from "../../base/common/object_headers.ts";
import {
  encodeReceipt,
  parseStagingPath,
  STREAMED_HELD_BYTES_MAX,
  type Staged,
} from "../../base/common/staging.ts";
import { notTheWrittenFile } from "../../base/common/written_file_error.ts";
import type { Payload } from "../../data_plane/payload.ts";
import type {
  WriteRequestCommand,
  WriteResponseInit,
} from "../../network/proto/gen/block_worker.ts";
import { UserRights } from "../../network/proto/gen/rockpool_internal.ts";
import { stageFile } from "../../ufs/stage_file.ts";
import type { LeaderCalls, WorkerCounters } from "../api/worker_api.ts";
import type { BlockStore } from "../store/block_store.ts";
import type { Mounts } from "./mounts.ts";
import type { StreamedObjects } from "./streamed_objects.ts";
import { begunByLeader } from "./upload_start.ts";

/** Target of one WriteBlock stream. */
export interface Sink {
  append(payload: Payload): Promise<void>;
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
  readonly leaderCalls: Pick<LeaderCalls, "unary">;
  readonly counters: WorkerCounters;
  readonly streamed: StreamedObjects;
  readonly workerId: () => Promise<bigint>;
  readonly store: Pick<BlockStore, "noteWriteThrough">;
};

export async function openUfsSink(
  { id, createUfsFileOptions: options }: WriteRequestCommand,
  { mounts, leaderCalls, counters, streamed, workerId, store }: Deps,
  user: string,
): Promise<Sink> {
  const { mountId, ufsPath, owner = "", group = "", mode = MODE_DEFAULT } = options ?? {};
  const location = await mounts.locate(mountId, ufsPath, "write");
  const { ufs, path } = location;
  // Without the bits that let others run a program as its owner.
  const rights = { owner, group, mode: mode & 0o777 };
  const asked = options?.encryption;
  let headers: NewHeaders | undefined;
  /** @throws RockpoolError unless the leader confirms that the file is still being written */
  const check = () => {
    const writtenFileId = id === -1n ? undefined : id;
    const request = { user, ufsPath, isWrite: true, isCommit: true, writtenFileId };
    return leaderCalls.unary(UserRights.methods.Check, request);
  };
  const target = async () => {
    const file = await check();
    ({ headers } = file);
    return (await mounts.locate(mountId, file.ufsPath ?? ufsPath, "write")).path;
  };
  let confirmed: string | undefined;
  const onConfirmed = (algorithm: string) => {
    confirmed = algorithm;
  };
  const encryption = asked && { asked, onConfirmed };
  const name = parseStagingPath(path);
  // Only the leader gives a file its final name.
  if (name === null || ufsPath === undefined) throw notTheWrittenFile(ufsPath ?? "");
  const { key, fileId } = name;
  const open = async () =>
    ufs.capabilities.objects?.stage(path, {
      key,
      target,
      heldBytesMax: streamed.hasRoom() ? STREAMED_HELD_BYTES_MAX : 0,
      begin: begunByLeader(leaderCalls, fileId, ufsPath),
      encryption,
      outlastsOutage: true,
      headers: () => headers,
    }) ?? stageFile(location, name, rights);
  // HDFS charges a whole block for each open file, so its room may be back in a moment.
  const refuse = ufs.type === "hdfs" ? (error: unknown) => Promise.reject(error) : markFullStore;
  const writer = await open().catch(refuse);
  let lengthBytes = 0;
  let isOver = false;
  const receiptFor = async (staged: Staged) => {
    const bytes = staged.kind === "inline" && lengthBytes > 0 ? staged.bytes : null;
    if (bytes !== null && (await check()).takesHeldObjects) {
      const held = { kind: "held", workerId: await workerId() } as const;
      const receipt = encodeReceipt({ fileId, lengthBytes, staged: held });
      streamed.set(fileId, { key, receipt, bytes });
      return receipt;
    }
    const receipt = encodeReceipt({ fileId, lengthBytes, staged });
    // Only Rockpool's clients send the file's id. The leader finds a staged file by its name.
    if (id !== fileId && staged.kind !== "file")
      streamed.set(fileId, { key, receipt, bytes: null });
    return receipt;
  };
  return {
    append: async (payload) => {
      await writer.write(payload.bytes, payload.crcs).catch(refuse);
      lengthBytes += payload.length;
      counters.bytesWrittenUfs += payload.length;
      store.noteWriteThrough();
    },
    flush: async () => {},
    commit: async () => {
      const staged = await writer.finish().catch(refuse);
      isOver = true;
      return {
        offset: lengthBytes,
        contentHash: await receiptFor(staged),
        encryption: confirmed,
        ...(asked && { isEncryptionPassedOn: true }),
      };
    },
    abort: async () => {
      if (isOver) return;
      isOver = true;
      await writer.abort();
    },
  };
}
