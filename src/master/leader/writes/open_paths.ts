/**
 * The paths at which a file was created and not completed, by the entries that this master has
 * applied since its start. Standbys keep them, so that a new leader knows where a former writer may
 * still be at work (contested_paths.ts). Pure.
 * @module
 */
import { BoundedMap } from "../../../common/bounded_map.ts";
import type { Path } from "../../../common/path.ts";
import type { Clock } from "../../../world/ports.ts";
import { innerOf } from "../../commands/first_results.ts";
import type { Command } from "../../model/command.ts";

/** A writer is reckoned with for so long after another file has taken its path. */
export const FORMER_MS = 24 * 60 * 60_000;

export class OpenPaths {
  readonly #clock: Clock;
  readonly #open: BoundedMap<Path, true>;
  /** When a file was last created at a path that was open. */
  readonly #takenMs: BoundedMap<Path, number>;

  constructor(clock: Clock, pathsMax: number) {
    this.#clock = clock;
    this.#open = new BoundedMap(pathsMax);
    this.#takenMs = new BoundedMap(pathsMax);
  }

  /** @param applied a command that has succeeded */
  note(applied: Command): void {
    const command = innerOf(applied);
    switch (command.kind) {
      case "createFile":
      case "replaceFile":
        if (this.#open.get(command.path))
          this.#takenMs.set(command.path, this.#clock.monotonicMs());
        this.#open.set(command.path, true);
        break;
      case "completeFile":
        this.#open.delete(command.path);
        break;
      case "finishFile":
        this.#open.delete(command.completion.path);
        break;
      case "remove":
        // Its writer has given the file up.
        if (applied.kind === "byWriter") this.#open.delete(command.path);
        break;
      default:
    }
  }

  /** Each path once. Those with a former writer come last, so that a bounded map keeps them. */
  *entries(): Iterable<readonly [path: Path, isContested: boolean]> {
    const sinceMs = this.#clock.monotonicMs() - FORMER_MS;
    const isContested = (path: Path) => (this.#takenMs.get(path) ?? sinceMs) > sinceMs;
    for (const [path] of this.#open.entries()) if (!isContested(path)) yield [path, false];
    for (const [path] of this.#takenMs.entries()) if (isContested(path)) yield [path, true];
  }
}
