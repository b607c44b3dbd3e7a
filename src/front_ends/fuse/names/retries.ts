/**
 * Recognizes a system call that the kernel repeats.
 *
 * The kernel resolves paths by cached names. After ESTALE it looks all of them up again and repeats
 * the call, but only once. The nodes of that second attempt are right even if they have moved.
 * @module
 */
import { BoundedMap } from "../../../base/common/bounded_map.ts";
import { FuseError } from "../kernel/errno.ts";
import type { FuseRequest, Operation } from "../kernel/request.ts";
import {
  type FailedCall,
  NO_RECORDER,
  ONLY,
  type Recorder,
  type SavedRetry,
} from "../recovery/rows.ts";
import type { Actor } from "./addressing.ts";
import type { Node } from "./nodes.ts";

const THREADS_MAX = 10_000;
/** A retry follows at once, so only the newest failures can concern the next process. */
const SAVED_MAX = 64;

/** Requests of a path walk, which may be all that the repeated call sends. */
const WALKING: ReadonlySet<Operation["kind"]> = new Set([
  "lookup",
  "getAttributes",
  "readSymbolicLink",
]);

export class Retries {
  readonly #byThread = new BoundedMap<number, FailedCall>(THREADS_MAX);
  readonly #newest = new BoundedMap<number, FailedCall>(SAVED_MAX);
  /** Threads whose first attempt has found a directory under a new name. */
  readonly #hasFoundMoved = new BoundedMap<number, "answered" | "refused">(THREADS_MAX);
  readonly #recorder: Recorder;

  constructor(recorder = NO_RECORDER) {
    this.#recorder = recorder;
  }

  save(): SavedRetry[] {
    return [...this.#newest.entries()];
  }

  restore(saved: readonly SavedRetry[]): void {
    for (const map of [this.#byThread, this.#newest]) for (const row of saved) map.set(...row);
  }

  isRetry({ pid, operation: { kind } }: FuseRequest): boolean {
    const failed = this.#byThread.get(pid);
    return failed?.isWalked === false && (failed.kind === kind || WALKING.has(kind));
  }

  /** After a repeated path walk, the next request may belong to the same call or to a new one. */
  mayBeRetry({ pid }: FuseRequest): boolean {
    return this.#byThread.get(pid) !== undefined;
  }

  noteMoved({ pid, mayBeRetry }: Actor): void {
    if (!mayBeRetry) this.#hasFoundMoved.set(pid, "answered");
  }

  /**
   * Fails the lookup that has found a moved directory. Within a path, the kernel then repeats only
   * the walk of that path, so `confirmAncestors` still has to protect the call's other one.
   */
  refuseMoved({ pid }: Actor): never {
    this.#hasFoundMoved.set(pid, "refused");
    throw new FuseError("ESTALE");
  }

  /**
   * For a system call with two paths. The walk of the second one may find a directory of the first
   * one under a new name, after which its guard would pass.
   * @throws FuseError ESTALE, so that the kernel walks both again
   */
  confirmAncestors({ pid }: Actor, directory: Node | null): void {
    if (this.#hasFoundMoved.get(pid) === undefined) return;
    this.#hasFoundMoved.delete(pid);
    for (let at = directory; at !== null; at = at.parent)
      if (performance.now() < at.aliasedUntilMs) throw new FuseError("ESTALE");
  }

  /**
   * @param nodeName the name of the request's node
   * @param code the error of the answer
   */
  answered({ pid, operation }: FuseRequest, nodeName: string, code: string | null): void {
    const { kind } = operation;
    const name = operation.kind === "lookup" ? operation.name : nodeName;
    const failed = this.#byThread.get(pid);
    if (this.#hasFoundMoved.get(pid) === "refused") this.#hasFoundMoved.set(pid, "answered");
    else if (code === "ESTALE") this.#hasFoundMoved.delete(pid);
    if (code === "ESTALE" && failed?.isWalked !== false)
      this.#set(pid, { kind, name, isWalked: false });
    else if (failed === undefined) return;
    else if (code !== null || !WALKING.has(kind)) this.#set(pid, null);
    else if (
      !failed.isWalked &&
      failed.name === name &&
      (failed.kind === kind || failed.kind === "getAttributes")
    )
      this.#set(pid, { ...failed, isWalked: true });
  }

  #set(pid: number, failed: FailedCall | null): void {
    for (const map of [this.#byThread, this.#newest])
      if (failed === null) map.delete(pid);
      else map.setNewest(pid, failed);
    this.#recorder.touch("mount", ONLY);
  }
}
