/**
 * Shows the progress of a copy or load in a line on the terminal, after the first second.
 * @module
 */
import { formatSize } from "../../../base/common/units.ts";
import type { Console } from "./console.ts";

const SHOW_AFTER_MS = 1000;
const REDRAW_MS = 200;
const BAR_WIDTH = 30;

/** The text of the line. `totalBytes` is 0 when it is not known yet. Pure. */
export function progressLine(state: {
  readonly doneBytes: number;
  readonly totalBytes: number;
  readonly elapsedMs: number;
}): string {
  const { doneBytes, totalBytes, elapsedMs } = state;
  const share = totalBytes === 0 ? 0 : Math.min(1, doneBytes / totalBytes);
  const filled = Math.floor(share * BAR_WIDTH);
  const bar = `${"#".repeat(filled)}${" ".repeat(BAR_WIDTH - filled)}`;
  const perSecond = elapsedMs <= 0 ? 0 : Math.round((doneBytes * 1000) / elapsedMs);
  const percent = String(Math.floor(share * 100)).padStart(3);
  return `[${bar}] ${percent}%  ${formatSize(doneBytes)} of ${formatSize(totalBytes)}  ${formatSize(perSecond)}/s`;
}

export class Progress {
  readonly #console: Console;
  readonly #startedMs = performance.now();
  #drawnMs = 0;
  #isDrawn = false;
  #doneBytes = 0;
  #totalBytes = 0;

  constructor(console: Console) {
    this.#console = console;
  }

  expect(bytes: number): void {
    this.#totalBytes += bytes;
  }

  add(bytes: number): void {
    this.#doneBytes += bytes;
    if (!this.#console.isTerminal) return;
    const now = performance.now();
    const elapsedMs = now - this.#startedMs;
    if (elapsedMs < SHOW_AFTER_MS || now - this.#drawnMs < REDRAW_MS) return;
    this.#draw(now);
  }

  /** Writes whole lines to standard output, and keeps the progress below them. */
  async printAbove(text: string | Uint8Array): Promise<void> {
    const wasDrawn = this.#isDrawn;
    this.clear();
    await this.#console.out(text);
    if (wasDrawn) this.#draw(performance.now());
  }

  #draw(now: number): void {
    this.#drawnMs = now;
    this.#isDrawn = true;
    const line = progressLine({
      doneBytes: this.#doneBytes,
      totalBytes: this.#totalBytes,
      elapsedMs: now - this.#startedMs,
    });
    this.#console.err(`\r\u001b[K${line}`);
  }

  /** Removes the line, so that other output starts on an empty one. */
  clear(): void {
    if (this.#isDrawn) this.#console.err("\r\u001b[K");
    this.#isDrawn = false;
  }
}
