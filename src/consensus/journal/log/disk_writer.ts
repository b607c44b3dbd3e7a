/**
 * Chooses which thread writes a batch: the disk's own, or the journal's.
 *
 * A master with peers uses the disk's thread, so that its heartbeats and messages never wait for
 * the disk. A master without peers keeps only its own callers waiting, and waking another thread
 * twice costs half of the time of a commit on a quick disk (measured). So it writes on the journal
 * thread while the disk is quick. After a write that took {@link SLOW_MS}, the disk's thread does
 * the next {@link SLOW_WRITES}. Proposals that have arrived are taken in before each write, so that
 * they make one batch.
 * @module
 */

import { fdatasyncSync } from "node:fs";
import type { World } from "../../../base/world/ports.ts";
import { yieldToEvents } from "../../../base/world/waiting.ts";
import {
  type DiskMs,
  type DurableWriter,
  SyncError,
  type WritePart,
  writeFullySync,
} from "./file_system.ts";

/**
 * A write that takes this long counts as slow. So reads are held up that long at most once in
 * SLOW_WRITES.
 */
const SLOW_MS = 5;
const SLOW_WRITES = 100;

export class DiskWriter implements DurableWriter {
  readonly #thread: DurableWriter;
  readonly #world: World;
  #isAlone = false;
  #slowLeft = 0;

  constructor(thread: DurableWriter, world: World) {
    this.#thread = thread;
    this.#world = world;
  }

  /** True when the journal thread writes itself: only its own callers wait for it. */
  get isAlone(): boolean {
    return this.#isAlone && this.#slowLeft === 0;
  }

  takes(parts: readonly WritePart[]): boolean {
    return this.#thread.takes(parts);
  }

  setAlone(isAlone: boolean): void {
    this.#isAlone = isAlone;
  }

  setAwaited(isAwaited: boolean): void {
    this.#thread.setAwaited?.(isAwaited);
  }

  write(descriptor: number, parts: readonly WritePart[]): Promise<DiskMs> {
    if (this.isAlone) return this.#writeHere(descriptor, parts);
    if (this.#slowLeft > 0) this.#slowLeft -= 1;
    return this.#thread.write(descriptor, parts);
  }

  async #writeHere(descriptor: number, parts: readonly WritePart[]): Promise<undefined> {
    const { timers, clock } = this.#world;
    await yieldToEvents(timers);
    const beganMs = clock.monotonicMs();
    for (const { bytes, positionBytes } of parts) writeFullySync(descriptor, bytes, positionBytes);
    try {
      fdatasyncSync(descriptor);
    } catch (cause) {
      throw new SyncError(cause);
    }
    if (clock.monotonicMs() - beganMs > SLOW_MS) this.#slowLeft = SLOW_WRITES;
  }
}
