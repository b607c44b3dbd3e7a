/**
 * Recognizes a system call that the kernel repeats.
 *
 * The kernel resolves paths by cached names. After ESTALE it looks all of them up again and repeats
 * the call, but only once. The nodes of that second attempt are right even if they have moved.
 * @module
 */
import { BoundedMap } from "../../common/bounded_map.ts";
import type { FuseRequest, Operation } from "../kernel/request.ts";

const THREADS_MAX = 10_000;

/** Requests of a path walk, which may be all that the repeated call sends. */
const WALKING: ReadonlySet<Operation["kind"]> = new Set([
  "lookup",
  "getAttributes",
  "readSymbolicLink",
]);

type Failed = { readonly kind: Operation["kind"]; readonly name: string };

export class Retries {
  readonly #byThread = new BoundedMap<number, Failed>(THREADS_MAX);

  isRetry({ pid, operation: { kind } }: FuseRequest): boolean {
    const failed = this.#byThread.get(pid);
    return failed !== undefined && (failed.kind === kind || WALKING.has(kind));
  }

  /**
   * @param nodeName the name of the request's node
   * @param code the error of the answer
   */
  answered({ pid, operation }: FuseRequest, nodeName: string, code: string | null): void {
    const { kind } = operation;
    const name = operation.kind === "lookup" ? operation.name : nodeName;
    const failed = this.#byThread.get(pid);
    if (failed === undefined) {
      if (code === "ESTALE") this.#byThread.set(pid, { kind, name });
      return;
    }
    const isStatDone = failed.kind !== "readSymbolicLink" && WALKING.has(failed.kind);
    const isDone = failed.name === name && (failed.kind === kind || isStatDone);
    if (code !== null || !WALKING.has(kind) || isDone) this.#byThread.delete(pid);
  }
}
