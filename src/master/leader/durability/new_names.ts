/**
 * Delays the upload of a file that has just got its name, since many programs rename or delete a
 * temporary file right after closing it. The delays end in steps, so that files start in batches.
 * Tiny files also wait for the end of a burst of new names, whose writer their uploads would slow.
 *
 * A delay belongs to the name, and is not renewed soon: a file that is replaced all the time must
 * still reach the store. This is soft state, which barriers ignore.
 * @module
 */
import { BoundedMap } from "../../../base/common/bounded_map.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import type { Path } from "../../../base/common/path.ts";
import type { Command } from "../../model/command.ts";
import type { LeaderParts } from "../leader_parts.ts";

/** A delay lasts between one and two steps. */
const STEP_MS = 250;
/** The longest further delay during a burst. */
const BURST_MS = 20 * STEP_MS;
const TINY_BYTES = 64 * 1024;
const RENEWED_AFTER_MS = 10_000;
const NAMES_MAX = 10_000;

export class NewNames {
  readonly #parts: LeaderParts;
  readonly #untilMs = new BoundedMap<Path, number>(NAMES_MAX);
  #latestMs = -Infinity;

  constructor(parts: LeaderParts) {
    this.#parts = parts;
  }

  isDelayed(fileId: InodeId): boolean {
    const nowMs = this.#parts.world.clock.monotonicMs();
    const { view } = this.#parts.state;
    const path = nowMs < this.#latestMs ? view.pathOf(fileId) : null;
    if (path === null) return false;
    const file = view.inode(fileId);
    const isTiny = file?.kind === "file" && file.lengthBytes <= TINY_BYTES;
    return nowMs < (this.#untilMs.get(path) ?? -Infinity) + (isTiny ? BURST_MS : 0);
  }

  applied(command: Command): void {
    if (command.kind === "publishFile") this.#delay((command.place ?? command).path);
    if (command.kind === "rename" && this.#untilMs.get(command.path) !== undefined) {
      this.#untilMs.delete(command.path);
      this.#delay(command.dstPath);
    }
  }

  #delay(path: Path): void {
    const nowMs = this.#parts.world.clock.monotonicMs();
    if (nowMs < (this.#untilMs.get(path) ?? -Infinity) + RENEWED_AFTER_MS) return;
    this.#latestMs = (Math.floor(nowMs / STEP_MS) + 2) * STEP_MS;
    this.#untilMs.set(path, this.#latestMs);
  }
}
