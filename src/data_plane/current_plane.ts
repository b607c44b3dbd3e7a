/**
 * The data plane of this process. There is one, since it has one memory budget and one set of
 * threads, however many clients and servers it runs.
 * @module
 */
import { DataPlane, type DataPlaneOptions } from "./data_plane.ts";

/** Enough for the library's windows, and for the bytes that its writers keep. */
export const CLIENT_BUDGET_BYTES = 512 * 1024 * 1024;

/** The test runners set the variable, for all processes that they start. */
export function openDataPlane(options: DataPlaneOptions): DataPlane {
  return DataPlane.open({ poisons: process.env["ROCKPOOL_POISON_BUFFERS"] === "1", ...options });
}

/** A program that uses the library may run without WebAssembly, or with `ulimit -v`. */
function openDefault(): DataPlane {
  try {
    return openDataPlane({ flavour: "wasm", budgetBytes: CLIENT_BUDGET_BYTES });
  } catch {
    return openDataPlane({ flavour: "js", budgetBytes: CLIENT_BUDGET_BYTES / 8 });
  }
}

let open = openDefault;
let current: DataPlane | null = null;

export function dataPlane(): DataPlane {
  current ??= open();
  return current;
}

/** For entry points. @param opener is called at the first use, unless that has passed */
export function useDataPlane(opener: () => DataPlane): void {
  open = opener;
}
