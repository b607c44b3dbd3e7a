/**
 * Replaces a file in one step, when its new version is complete. That is written beside it under a
 * hidden name, so the file stays as it is when the write fails.
 * @module
 */
import { randomBytes } from "node:crypto";
import { isRockpoolError } from "../../common/errors.ts";
import { orNull } from "../../common/or_null.ts";
import { type ClientContext, within } from "../context.ts";
import type { WriteType } from "../file_status.ts";
import type { MasterClient } from "../master_client.ts";
import type { Signal } from "../ports.ts";
import { type FileFate, FileOutStream } from "./file_out_stream.ts";

/** Name prefix of an upload that will replace a file; watchers do not see such uploads. */
export const UPLOAD_PREFIX = ".rockpool-upload-";

const REMOVAL = { isRecursive: false, isAlluxioOnly: false, isUnchecked: false };

/** A new hidden path in the directory of a file. */
export function uploadPathFor(path: string): string {
  const folder = path.slice(0, path.lastIndexOf("/") + 1);
  return `${folder}${UPLOAD_PREFIX}${randomBytes(16).toString("hex")}`;
}

type Looking = {
  readonly writeType: WriteType;
  readonly persistWaitMs: number;
  readonly signal: Signal;
};

/** "lost": bytes are gone or hidden as soon as a new file is created at the path. */
async function whatIsAt(
  master: Pick<MasterClient, "getStatus">,
  path: string,
  { writeType, persistWaitMs, signal }: Looking,
): Promise<"nothing" | "lost" | "kept"> {
  const old = await orNull(master.getStatus(path, { loadMetadata: "ONCE" }, signal));
  if (old === null) return "nothing";
  if (old.isDirectory) return "kept";
  // The under store keeps its version until a file of this type is persisted. Other types remove
  // it at once, also when an incomplete file hides it.
  if (writeType !== "ASYNC_THROUGH") return "lost";
  if (!old.isCompleted) return "kept";
  // The store's version would go at once if a file took its name that is not to be persisted yet.
  return old.isPersisted && persistWaitMs < 0 ? "kept" : "lost";
}

/** Creates the new version of a file: at its path, or beside it if the old one would be lost. */
export async function createVersion<T>(
  master: Pick<MasterClient, "getStatus">,
  path: string,
  looking: Looking,
  create: (path: string, isOverwrite: boolean) => Promise<T>,
): Promise<{ readonly created: T; readonly isBeside: boolean }> {
  let old = await whatIsAt(master, path, looking);
  if (old === "nothing")
    try {
      return { created: await create(path, false), isBeside: false };
    } catch (error) {
      if (!isRockpoolError(error, "ALREADY_EXISTS")) throw error;
      // Another client has just put a file there.
      old = await whatIsAt(master, path, looking);
    }
  const isBeside = old === "lost";
  return { created: await create(isBeside ? uploadPathFor(path) : path, !isBeside), isBeside };
}

export class ReplacingStream extends FileOutStream {
  readonly #context: ClientContext;
  /** Null when the file takes its name with its completion. */
  readonly #rename: (() => Promise<void>) | null;
  #renaming: Promise<void> | null = null;
  #dropped: Signal = null;
  #hasName = false;
  #isRemoved = false;

  /** @param parts of the hidden file */
  constructor(path: string, ...parts: ConstructorParameters<typeof FileOutStream>) {
    super(...parts);
    const [context, , { writeType, persistWaitMs }] = parts;
    const how = {
      isOverwrite: true,
      persists: writeType === "ASYNC_THROUGH" && persistWaitMs >= 0,
    };
    this.#context = context;
    this.#rename = this.completeAt(path, how)
      ? null
      : () => context.master.rename(this.status.path, path, how, this.#dropped);
  }

  override dropOn(signal: AbortSignal): void {
    this.#dropped = signal;
    super.dropOn(signal);
  }

  override get fate(): FileFate {
    if (this.#isRemoved) return "removed";
    // The masters show the name before the under store has it, and take it back after a refusal.
    return super.fate === "complete" && !this.#hasName ? "unknown" : super.fate;
  }

  override _final(callback: (error?: Error) => void): void {
    super._final((error) => {
      if (error !== undefined || (this.destroyed && this.#rename !== null)) return callback(error);
      this.#renaming = this.#takeName();
      this.#renaming.then(() => callback(), callback);
    });
  }

  async #takeName(): Promise<void> {
    await this.#rename?.();
    this.#hasName = true;
  }

  override _destroy(error: Error | null, callback: (error: Error | null) => void): void {
    super._destroy(error, (failure) => {
      const done = () => callback(failure);
      within(this.#removeHidden(), this.#context.patience.settleMs, "Removing").then(done, done);
    });
  }

  /** The hidden file may be complete, or in the under store, although it did not get its name. */
  async #removeHidden(): Promise<void> {
    await this.#renaming?.catch(() => undefined); // `_final` reports it
    if (this.#hasName || super.fate === "removed") return;
    await this.#context.master.remove(this.status.path, REMOVAL, null);
    this.#isRemoved = true;
  }
}
