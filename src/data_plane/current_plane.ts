/**
 * The data plane of this process. There is one, since it has one memory budget and one set of
 * threads, however many clients and servers it runs.
 * @module
 */
import type { Flavour } from "../base/kernels/block_kernel.ts";
import { DataPlane, type DataPlaneOptions } from "./data_plane.ts";

/** Enough for the library's windows, and for the bytes that its writers keep. */
export const CLIENT_BUDGET_BYTES = 512 * 1024 * 1024;
const SMALL_BUDGET_BYTES = 128 * 1024 * 1024;

/** The test runners set the variable, for all processes that they start. */
export function openDataPlane(options: DataPlaneOptions): DataPlane {
  return DataPlane.open({ poisons: process.env["ROCKPOOL_POISON_BUFFERS"] === "1", ...options });
}

/** The library and the commands also run without WebAssembly, or with `ulimit -v`. */
export function openClientPlane(
  flavour: Flavour = "wasm",
  budgetBytes = CLIENT_BUDGET_BYTES,
): DataPlane {
  try {
    return openDataPlane({ flavour, budgetBytes });
  } catch {
    return openDataPlane({ flavour: "js", budgetBytes: Math.min(budgetBytes, SMALL_BUDGET_BYTES) });
  }
}

let open: () => DataPlane = openClientPlane;
let current: DataPlane | null = null;

export function dataPlane(): DataPlane {
  current ??= open();
  return current;
}

/** For entry points. @param opener is called at the first use, unless that has passed */
export function useDataPlane(opener: () => DataPlane): void {
  open = opener;
}
