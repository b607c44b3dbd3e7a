/**
 * Keeps a daemon's code available after an installation has replaced its files. Modules and threads
 * are loaded at their first use, which may come much later than the start.
 *
 * A chunk is named by its content, so an open descriptor keeps it. Entry scripts may be overwritten
 * in place, and are kept as text.
 * @module
 */
import { openSync, readdirSync, readFileSync } from "node:fs";
import {
  getEnvironmentData,
  setEnvironmentData,
  Worker,
  type WorkerOptions,
} from "node:worker_threads";

/** Texts and descriptors, by URL. */
type HeldCode = ReadonlyMap<string, string | number>;

const KEY = "rockpool.heldCode";

/** It refers to nothing outside itself, since new threads get it as text. */
function loadFrom(key: string): void {
  const fs = process.getBuiltinModule("node:fs");
  const held = process.getBuiltinModule("node:worker_threads").getEnvironmentData(key) as HeldCode;
  process.getBuiltinModule("node:module").registerHooks({
    resolve(specifier, context, next) {
      const isPath = specifier.startsWith("./") || specifier.startsWith("file:");
      const url = (isPath && URL.parse(specifier, context.parentURL)?.href) || "";
      return held.has(url) ? { url, shortCircuit: true } : next(specifier, context);
    },
    load(url, context, next) {
      const code = held.get(url);
      if (code === undefined) return next(url, context);
      if (typeof code === "string") return { format: "module", source: code, shortCircuit: true };
      const source = Buffer.allocUnsafeSlow(fs.fstatSync(code).size);
      fs.readSync(code, source, 0, source.length, 0);
      return { format: "module", source, shortCircuit: true };
    },
  });
}

/** @param entries the scripts of threads in that folder */
export function holdCode(folder: URL, entries: readonly string[]): void {
  const held = new Map<string, string | number>();
  for (const name of readdirSync(folder)) {
    const url = new URL(name, folder);
    if (entries.includes(name)) held.set(url.href, readFileSync(url, "utf8"));
    else if (/^chunk-.*\.js$/.test(name)) held.set(url.href, openSync(url, "r"));
  }
  setEnvironmentData(KEY, held);
  loadFrom(KEY);
}

/** Starts a thread, from the code that this process has started with. */
export function startThread(script: URL, options: WorkerOptions): Worker {
  const held = getEnvironmentData(KEY) as HeldCode | undefined;
  if (held?.has(script.href) !== true) return new Worker(script, options);
  const program = `(${loadFrom})(${JSON.stringify(KEY)}); import(${JSON.stringify(script.href)});`;
  return new Worker(program, { ...options, eval: true });
}
