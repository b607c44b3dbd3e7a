/**
 * One append or patch: begin at the leader, write the new blocks, commit.
 *
 * Only the commit changes the file, and its retries share an operation id. So the edit starts over
 * after a failure before the commit, or when the masters have rejected that, and never otherwise.
 * @module
 */

import { backoffMs } from "../../base/common/backoff.ts";
import { hasReason, isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import { orNull } from "../../base/common/or_null.ts";
import { EDIT_LEASE_MS } from "../../base/common/revisions.ts";
import { retryPrepared, sleep } from "../../base/world/waiting.ts";
import { type BeginEditResponse, FileEdits } from "../../network/proto/gen/edits.ts";
import type { Defaults } from "../built_in.ts";
import { type ClientContext, signalOf } from "../context.ts";
import { fileStatusOf } from "../decode.ts";
import {
  type EffectiveWriteType,
  type FileStatus,
  storesInUfs,
  type WriteType,
  withDelay,
} from "../file_status.ts";
import type { CallOptions } from "../options.ts";
import type { Signal } from "../ports.ts";
import { COPIES_MAX } from "../write/copied_write.ts";
import type { WrittenBlocks } from "../write/written_blocks.ts";
import { type Change, rangesOf } from "./change.ts";
import { type Derivation, deriveBlock } from "./derived_blocks.ts";

export type EditOptions = CallOptions & {
  /** The default and write-through types wait until the under store has the whole file again. */
  readonly writeType?: WriteType;
  /** In place of the default. Negative: a file that is neither persisted nor queued stays so. */
  readonly persistWaitMs?: number;
  /** New blocks get at least two replicas, if there are two workers. Default: false. */
  readonly hasSpareReplica?: boolean;
  /** The edit fails with ABORTED unless the file has this `revision`. */
  readonly ifRevision?: number;
};

export type Edited = {
  /** After this edit, and perhaps after later ones. */
  readonly status: FileStatus;
  /** The length before this edit, and so the position of appended bytes. */
  readonly offsetBytes: number;
  readonly baseRevision: number;
  readonly revision: number;
};

const { Begin, Amend, Renew, Abort, Commit, Persist } = FileEdits.methods;
const RETRY = { minMs: 50, maxMs: 1000 };

export class FileEdit {
  readonly #context: ClientContext;
  readonly #change: Change;
  readonly #signal: Signal;
  readonly #writeType: EffectiveWriteType;
  readonly #defaults: Defaults;
  readonly #persistWaitMs: number;
  readonly #hasSpareReplica: boolean;
  #file: FileStatus;
  #ifRevision: number | undefined;
  #failures = 0;
  #failingSinceMs: number | null = null;

  constructor(
    context: ClientContext,
    file: FileStatus,
    change: Change,
    options: EditOptions & { readonly defaults: Defaults },
  ) {
    this.#context = context;
    this.#file = file;
    this.#change = change;
    this.#signal = signalOf(options);
    this.#defaults = options.defaults;
    this.#persistWaitMs = options.persistWaitMs ?? options.defaults.persistWaitMs;
    this.#writeType = withDelay(
      options.writeType ?? options.defaults.writeType,
      this.#persistWaitMs,
    );
    this.#hasSpareReplica = options.hasSpareReplica === true;
    this.#ifRevision = options.ifRevision;
  }

  async run(): Promise<Edited> {
    for (;;) {
      const grant = await this.#begin();
      let isWritten = false;
      try {
        await this.#write(grant);
        isWritten = true;
        await this.#commit(grant);
      } catch (error) {
        this.#context.inBackground(this.#context.master.operation(Abort, grant, null));
        if (isWritten && !hasReason(error, "EDIT_EXPIRED")) throw error;
        await this.#beforeRetry(grant, error);
        continue;
      }
      const isDefault = this.#writeType === "DEFAULT";
      if (isDefault || storesInUfs(this.#writeType))
        await this.#persist(grant, isDefault).catch(notPersisted);
      const { baseLengthBytes: offsetBytes, baseRevision, revision } = grant;
      return { status: this.#file, offsetBytes, baseRevision, revision };
    }
  }

  async #begin(): Promise<BeginEditResponse> {
    const { truncateBytes, lengthMinBytes, isFromEnd } = this.#change;
    const request = {
      fileId: this.#file.id,
      ifRevision: this.#ifRevision,
      ranges: rangesOf(this.#change, this.#file.blockSizeBytes),
      truncateBytes,
      lengthMinBytes,
      isFromEnd,
    };
    const grant = await this.#context.master.operation(Begin, request, this.#signal);
    // The file may have got a new id, under which revisions count from 0 again.
    this.#file = { ...this.#file, id: grant.fileId };
    if (this.#ifRevision !== undefined) this.#ifRevision = grant.baseRevision;
    return grant;
  }

  async #write(grant: BeginEditResponse): Promise<void> {
    const context = this.#context;
    const isQueued = this.#writeType === "ASYNC_THROUGH" || this.#writeType === "DEFAULT";
    const durable = isQueued ? this.#defaults.replicationDurable : 1;
    const known = this.#hasSpareReplica ? await context.workers.list(this.#signal) : [];
    const leastCount = known.filter(({ isLive }) => isLive).length > 1 ? 2 : 1;
    const derivation = {
      context,
      file: this.#file,
      change: this.#change,
      baseLengthBytes: grant.baseLengthBytes,
      replicaCount: Math.min(COPIES_MAX, Math.max(leastCount, this.#file.replicationMin, durable)),
      mayOverflow: this.#writeType === "DEFAULT" && this.#defaults.mayOverflow !== false,
      signal: this.#signal,
    };
    const renew = () => context.inBackground(context.master.operation(Renew, grant, null));
    const renewals = setInterval(renew, EDIT_LEASE_MS / 3);
    try {
      for (const block of grant.blocks) await deriveBlock(derivation, block);
    } finally {
      clearInterval(renewals);
    }
  }

  async #commit({ fileId, revision }: BeginEditResponse): Promise<void> {
    const { master, timeouts } = this.#context;
    const waitMs = storesInUfs(this.#writeType) ? 0 : this.#persistWaitMs;
    const persistWaitMs = this.#writeType === "MUST_CACHE" || waitMs < 0 ? undefined : waitMs;
    const request = { fileId, revision, persistWaitMs };
    const { fileInfo } = await master.operation(Commit, request, this.#signal, timeouts);
    if (fileInfo !== undefined) this.#file = fileStatusOf(fileInfo);
  }

  async #persist({ fileId, revision }: BeginEditResponse, unlessWriteBack = false): Promise<void> {
    const request = { fileId, revision, unlessWriteBack };
    const { fileInfo } = await this.#context.master.operation(Persist, request, this.#signal);
    if (fileInfo !== undefined) this.#file = fileStatusOf(fileInfo);
  }

  /** @throws the error of the attempt, unless another one may succeed */
  async #beforeRetry(grant: BeginEditResponse, error: unknown): Promise<void> {
    if (!isRockpoolError(error)) throw error;
    // The file's earlier edits may fill the cache until they are persisted.
    if (error.status === "RESOURCE_EXHAUSTED" && this.#failures === 0) await this.#persist(grant);
    this.#failingSinceMs ??= performance.now();
    const leftMs = this.#failingSinceMs + retryMsOf(this.#context, error) - performance.now();
    if (leftMs <= 0) throw error;
    await sleep(backoffMs(++this.#failures, RETRY), { signal: this.#signal });
  }
}

/** For how long an edit is repeated after an error. */
function retryMsOf({ timeouts }: ClientContext, { status }: RockpoolError): number {
  const { writeRetryMs, workerAbsenceMs } = timeouts;
  switch (status) {
    case "UNAVAILABLE":
    case "DEADLINE_EXCEEDED":
    case "ABORTED":
      return writeRetryMs;
    case "NOT_FOUND": // the edit has expired, or the file is gone: the next attempt tells
    case "OUT_OF_RANGE":
    case "ALREADY_EXISTS":
    case "DATA_LOSS": // the worker with the base may be restarting
    case "RESOURCE_EXHAUSTED":
      return workerAbsenceMs;
    default:
      return 0;
  }
}

/**
 * Writes the blocks of a patch that the publication of an open file commits.
 * @param written gets them in place of their bases
 * @returns its revision; 0 when the file takes no amendment
 */
export async function amend(edit: Derivation, written: WrittenBlocks): Promise<number> {
  const { context, file, change, signal } = edit;
  const request = { ...change, fileId: file.id, ranges: rangesOf(change, file.blockSizeBytes) };
  let failingSinceMs: number | undefined;
  const retryIf = (error: unknown) => {
    failingSinceMs ??= performance.now();
    return isRockpoolError(error) && performance.now() - failingSinceMs < retryMsOf(context, error);
  };
  const delayMs = (attempt: number) => backoffMs(attempt, RETRY);
  const begin = (attempt: number) =>
    context.master.operation(Amend, request, signal).catch((error: unknown) => {
      if (!hasReason(error, "NOT_EDITABLE") || attempt > 1) throw error;
      return null;
    });
  return retryPrepared(
    { attemptsMax: Infinity, retryIf, delayMs, signal },
    begin,
    async (grant) => {
      if (grant === null) return 0;
      const holders = new Map<bigint, WorkerNetAddress>();
      for (const block of grant.blocks) holders.set(block.id, await deriveBlock(edit, block));
      written.remove(new Set(grant.blocks.flatMap(({ base }) => base?.blockId ?? [])));
      for (const [id, holder] of holders) written.add(id, holder);
      return grant.revision;
    },
  );
}

/** Other writers may be creating the file, or replace it before the commit. */
const PATH_ATTEMPTS_MAX = 12;

/** Edits the file that a path names at the commit. */
export async function editAtPath(
  find: () => Promise<FileStatus>,
  edit: (file: FileStatus) => Promise<Edited>,
  options: EditOptions,
): Promise<Edited> {
  if (options.ifRevision !== undefined)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      "ifRevision needs a file's status, since a file that replaces it counts from 0 again",
      "Pass the status instead of the path",
    );
  for (let attempt = 1; attempt < PATH_ATTEMPTS_MAX; attempt++) {
    const file = await find();
    const edited = file.isCompleted ? await orNull(edit(file)) : null;
    if (edited !== null) return edited;
    await sleep(backoffMs(attempt, RETRY), { signal: signalOf(options) });
  }
  return edit(await find());
}

/** The edit is committed, so its error must not look like a rejection. */
function notPersisted(cause: unknown): never {
  throw new RockpoolError(
    "UNKNOWN",
    `The file was changed, but the under store does not have the change yet: ${messageOf(cause)}`,
    "Do not repeat the change. It is persisted in the background",
    { cause, reason: isRockpoolError(cause) ? cause.reason : null },
  );
}
