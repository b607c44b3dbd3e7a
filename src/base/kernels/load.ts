/**
 * Opens the kernels in Node. The WebAssembly code is inside the bundle (`dist/kernels/crc32c.wasm`,
 * made by build.mjs). Other runtimes compile it themselves and call `openWasmKernels`.
 * @module
 */
import crc32cWasm from "../../../dist/kernels/crc32c.wasm";
import journalWasm from "../../../dist/kernels/journal.wasm";
import { openFallbackKernels } from "./fallback.ts";
import type { Kernels } from "./kernels.ts";
import { openWasmKernels } from "./wasm_kernels.ts";

/**
 * @param arenaBytes memory for callers
 * @throws RockpoolError RESOURCE_EXHAUSTED when there is not enough memory
 */
export function openKernels(options: {
  readonly flavour: "wasm" | "js";
  readonly arenaBytes: number;
}): Kernels {
  if (options.flavour === "js") return openFallbackKernels(options);
  return openWasmKernels(new WebAssembly.Module(crc32cWasm), options);
}

/** The module for src/consensus/journal/codec/. */
export function compileJournalKernel(): WebAssembly.Module {
  return new WebAssembly.Module(journalWasm);
}
