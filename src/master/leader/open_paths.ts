/**
 * The paths at which a file was created and not completed, by the entries that this master has
 * applied since its start. Standbys keep them, so that a new leader knows where a former writer may
 * still be at work (contested_paths.ts). Pure.
 * @module
 */
import { BoundedMap } from "../../common/bounded_map.ts";
import type { Path } from "../../common/path.ts";
import { innerOf } from "../commands/apply.ts";
import type { Command } from "../model/command.ts";

export class OpenPaths {
  /** Whether the file before the last one was left open, too. */
  readonly #isContested: BoundedMap<Path, boolean>;

  constructor(pathsMax: number) {
    this.#isContested = new BoundedMap(pathsMax);
  }

  /** @param applied a command that has succeeded */
  note(applied: Command): void {
    const command = innerOf(applied);
    switch (command.kind) {
      case "createFile":
      case "replaceFile":
        this.#isContested.set(command.path, this.#isContested.get(command.path) !== undefined);
        break;
      case "completeFile":
        this.#isContested.delete(command.path);
        break;
      case "finishFile":
        this.#isContested.delete(command.completion.path);
        break;
      case "remove":
        // Its writer has given the file up.
        if (applied.kind === "byWriter") this.#isContested.delete(command.path);
        break;
      default:
    }
  }

  entries(): Iterable<readonly [path: Path, isContested: boolean]> {
    return this.#isContested.entries();
  }
}
