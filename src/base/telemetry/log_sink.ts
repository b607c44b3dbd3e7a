/**
 * Writes log lines to a file descriptor without waiting for a full disk or a stalled reader.
 *
 * A line is written at once if the descriptor takes it, so that it survives a crash. Otherwise it
 * is buffered and retried. Lines beyond the buffer's limit are dropped and counted, and a line in
 * their place says how many.
 * @module
 */
import { writeSync } from "node:fs";
import { codeOf } from "../common/errors.ts";
import { setNonBlocking } from "../world/node_internals.ts";
import type { Timer, World } from "../world/ports.ts";

const BUFFER_BYTES_MAX = 1024 * 1024;
const RETRY_MS = 100;
/** How long a process that ends waits for a slow reader. */
const FLUSH_MS = 500;
const FLUSH_RETRY_MS = 5;

export type LogSinkOptions = Pick<World, "clock" | "timers"> & {
  /** Never waits. @returns the number of bytes taken @throws EAGAIN, ENOSPC and the like */
  readonly write: (bytes: Uint8Array) => number;
  /** Called when there is room again, to log the number of lines that were dropped. */
  readonly onDropped: (lineCount: number) => void;
};

export class LogSink {
  readonly #options: LogSinkOptions;
  /** The first line may be written in part. */
  readonly #lines: Uint8Array[] = [];
  #bufferedBytes = 0;
  #droppedCount = 0;
  #unreportedCount = 0;
  #retry: Timer | null = null;

  constructor(options: LogSinkOptions) {
    this.#options = options;
  }

  get droppedCount(): number {
    return this.#droppedCount;
  }

  write(line: string): void {
    // A burst may leave no turn of the event loop for the retry.
    this.#drain();
    if (this.#unreportedCount > 0 || this.#bufferedBytes >= BUFFER_BYTES_MAX) {
      this.#droppedCount += 1;
      this.#unreportedCount += 1;
      return;
    }
    const bytes = Buffer.from(line);
    this.#lines.push(bytes);
    this.#bufferedBytes += bytes.length;
    if (this.#lines.length === 1) this.#drain();
  }

  /** Writes what is buffered. Waits a moment for a slow reader, and not at all for a full disk. */
  flush(): void {
    const { clock } = this.#options;
    const endMs = clock.monotonicMs() + FLUSH_MS;
    while (this.#drain() === "EAGAIN" && clock.monotonicMs() < endMs)
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, FLUSH_RETRY_MS);
  }

  /** @returns the code of the error that stopped it; null when everything is written */
  #drain(): string | null {
    for (let line = this.#lines[0]; line !== undefined; line = this.#lines[0]) {
      const written = this.#tryWrite(line);
      if (typeof written === "string") {
        this.#retryLater();
        return written;
      }
      this.#bufferedBytes -= written;
      if (written < line.length) this.#lines[0] = line.subarray(written);
      else this.#lines.shift();
    }
    const lineCount = this.#unreportedCount;
    if (lineCount === 0) return null;
    this.#unreportedCount = 0;
    this.#options.onDropped(lineCount);
    return this.#drain();
  }

  /** @returns the number of bytes, above 0, or the code of an error */
  #tryWrite(bytes: Uint8Array): number | string {
    try {
      return this.#options.write(bytes) || "EAGAIN";
    } catch (error) {
      return codeOf(error) ?? "EIO";
    }
  }

  #retryLater(): void {
    this.#retry ??= this.#options.timers.after(RETRY_MS, () => {
      this.#retry = null;
      this.#drain();
    });
  }
}

/** Writes to a descriptor. If that is the standard output, a full pipe or terminal gives EAGAIN. */
export function descriptorWriter(descriptor: number): LogSinkOptions["write"] {
  return (bytes) => {
    // Set each time: the mode is shared with child processes, whose start resets it.
    if (descriptor === 1) setNonBlocking(process.stdout);
    return writeSync(descriptor, bytes);
  };
}
