/**
 * The calls by which the leader has files stored: from their blocks, or from a client's stream.
 *
 * A small object is published by the request that carries its bytes. So the worker holds it until
 * the leader has reserved its path, and sends it on the leader's order. An order counts only soon
 * after this worker's last message: one that has waited in a suspended process may have outlived
 * its reservation. While the request runs, repeated orders renew its lease.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { mark } from "../../base/common/marks.ts";
import { mustResend } from "../../base/common/staging.ts";
import type { Clock, Timers } from "../../base/world/ports.ts";
import {
  type PersistFileRequest,
  type PutOrder,
  type StageFileRequest,
  type StageFileResponseInit,
  WorkerControl,
} from "../../network/proto/gen/rockpool_internal.ts";
import { bidi, type Method, type Outbound, unary } from "../../network/rpc/service.ts";
import { failureOf } from "../../ufs/s3/s3_failures.ts";
import { LeasedPut } from "./leased_put.ts";
import type { Mounts } from "./mounts.ts";
import { type Persister, type Running, responseOf } from "./persist_file.ts";
import { StagingRun } from "./staging_run.ts";
import type { StreamedObjects } from "./streamed_objects.ts";

/** As for the leader's own requests (leadership_proof.ts). */
const ORDER_VALID_MS = 100;
const REPEATED_VALID_MS = 1000;

export type PersistServiceDeps = {
  readonly persister: Persister;
  readonly streamed: StreamedObjects;
  readonly mounts: Mounts;
  readonly clock: Clock;
  readonly timers: Timers;
};

export function persistMethods(deps: PersistServiceDeps): Method[] {
  const { StageFile, GetReceipt, ProbeStore } = WorkerControl.methods;
  return [
    bidi(StageFile, (requests, out, { signal }) =>
      new Staging(deps, out, signal).serve(requests[Symbol.asyncIterator]()),
    ),
    unary(GetReceipt, ({ fileId }) => ({ receipt: deps.streamed.get(fileId)?.receipt })),
    unary(ProbeStore, async ({ mountId, ufsPath }) => {
      const { ufs, path } = await deps.mounts.locate(mountId, ufsPath, "persist");
      await ufs.status(path);
      return {};
    }),
  ];
}

const OBSOLETE = mustResend("The upload is obsolete");
const invalid = (message: string) => new RockpoolError("INVALID_ARGUMENT", message);

class Staging {
  readonly #deps: PersistServiceDeps;
  readonly #out: Outbound<StageFileResponseInit>;
  #held: Uint8Array | null = null;
  #running: LeasedPut | null = null;
  /** The time since this worker's last message, and how long an order after it counts. */
  #ageMs = () => Infinity;
  #validMs = ORDER_VALID_MS;

  constructor(deps: PersistServiceDeps, out: Outbound<StageFileResponseInit>, signal: AbortSignal) {
    this.#deps = deps;
    this.#out = out;
    signal.addEventListener("abort", () => this.#running?.cancel());
  }

  async serve(requests: AsyncIterator<StageFileRequest, undefined>): Promise<void> {
    const next = async () => (await requests.next()).value;
    const given = (await next())?.file;
    if (given === undefined) throw invalid("The first message must name the file");
    const running = given.isStreamed
      ? this.#streamed(given)
      : this.#deps.persister.stage(new StagingRun(given));
    const { run } = running;
    const { file } = run;
    const follow = async () => {
      for (let request = await next(); request !== undefined; request = await next()) {
        if (request.isObsolete) run.end(OBSOLETE);
        if (request.later) run.add(request.later);
        if (request.put) await this.#put(file, request.put);
      }
    };
    const following = follow().finally(() => {
      this.#running?.cancel();
      if (run.isLeased) run.end(OBSOLETE);
    });
    const report = async () => {
      const staged = await running.staged;
      const isHeld = staged.kind === "inline";
      this.#answer({ staged: responseOf(run, staged), isHeld });
      if (!isHeld) return;
      this.#held = staged.bytes;
      await following.finally(this.#deps.persister.hold(file.mountId));
    };
    await Promise.all([report(), following]);
  }

  /** @throws RockpoolError DATA_LOSS when this worker has restarted since the stream */
  #streamed(file: PersistFileRequest): Running {
    const { key, bytes } = this.#deps.streamed.get(file.fileId) ?? {};
    if (!bytes || key !== file.object?.key)
      throw new RockpoolError(
        "DATA_LOSS",
        `The worker no longer has the bytes that were written for ${file.object?.ufsPath}`,
        "Write the file again",
      );
    const run = new StagingRun({ ...file, content: bytes });
    return { run, staged: Promise.resolve({ kind: "inline", bytes }) };
  }

  /** The monotonic clock stands still while a machine is suspended, so both clocks count. */
  #answer(response: StageFileResponseInit, validMs = ORDER_VALID_MS): void {
    const { clock } = this.#deps;
    const [monotonicMs, wallMs] = [clock.monotonicMs(), clock.wallMs()];
    this.#validMs = validMs;
    this.#ageMs = () =>
      Math.max(clock.monotonicMs() - monotonicMs, Math.abs(clock.wallMs() - wallMs));
    this.#out.send(response);
  }

  async #put(
    { fileId, mountId, tempUfsPath, object }: PersistFileRequest,
    { path, replacedEtag, headers }: PutOrder,
  ): Promise<void> {
    const { objects } = (await this.#deps.mounts.locate(mountId, tempUfsPath, "persist")).ufs
      .capabilities;
    const bytes = this.#held;
    if (bytes === null || objects === undefined || object === undefined)
      throw invalid("No object is held");
    if (this.#running === null && this.#ageMs() >= this.#validMs) {
      mark("persist.orderExpired");
      return this.#answer({}, REPEATED_VALID_MS);
    }
    mark("persist.sentByWorker");
    this.#running ??= new LeasedPut(this.#deps.timers, (signal) =>
      objects.put({ path, replacedEtag, headers }, bytes, object.key, signal),
    );
    try {
      const etag = await this.#running.renew(this.#ageMs());
      if (etag === null) return this.#answer({});
      this.#running = null;
      this.#deps.streamed.delete(fileId);
      this.#answer({ etag });
    } catch (error) {
      this.#running = null;
      this.#answer({ failure: failureOf(error) });
    }
  }
}
