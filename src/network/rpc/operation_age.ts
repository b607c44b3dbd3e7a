/**
 * The age of a repeated change, by which the masters know whether they can still have its result.
 * @module
 */
import type { FileSystemMasterCommonPOptionsInit } from "../proto/gen/file_system_master.ts";

type Operation = {
  readonly options: { readonly commonOptions: FileSystemMasterCommonPOptionsInit };
};

/** Whether a request carries an operation id. */
export function isOperation<Q>(request: Q): request is Q & Operation {
  // All requests that have one keep it in this place.
  const { options } = request as { readonly options?: Partial<Operation["options"]> };
  return options?.commonOptions?.operationId !== undefined;
}

export function withAge<Q extends Operation>(request: Q, ageMs: number): Q {
  const { options } = request;
  return {
    ...request,
    options: { ...options, commonOptions: { ...options.commonOptions, ageMs } },
  };
}

/**
 * Measures whole milliseconds by both clocks: the wall clock may be set back, and the monotonic one
 * stands still while the machine sleeps.
 */
export function stopwatch(): () => number {
  const [wallMs, monotonicMs] = [Date.now(), performance.now()];
  return () => Math.ceil(Math.max(Date.now() - wallMs, performance.now() - monotonicMs));
}
