/**
 * Collects the directories and names that a listing leaves out. The listing ends with an error
 * that names them, so that nobody takes its entries for all.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { visible } from "../../base/common/visible.ts";
import type { Inode } from "../model/inode.ts";
import type { ListingParts } from "../model/listing.ts";
import { SkippedNames } from "../model/skipped_names.ts";

const NAMED_MAX = 10;

/** See s3_children.ts for the names with a slash. */
function reasonFor(name: string): string {
  if (name === "./") return "is the marker of this directory, and has bytes";
  if (/.\/$/.test(name)) return "has the name of an object";
  return "is not UTF-8, no valid name, or too large";
}

export class ListingGaps {
  readonly #view: ListingParts["view"];
  readonly #lines: string[] = [];
  #closedCount = 0;
  #skippedCount = 0;

  constructor(view: ListingParts["view"]) {
    this.#view = view;
  }

  /** The same parts, which also note the gaps of their walk. */
  watch(parts: ListingParts): ListingParts {
    return {
      ...parts,
      mayEnter: (directory) => {
        if (parts.mayEnter(directory)) return true;
        this.#closedCount++;
        this.#name(directory.id, "permission denied");
        return false;
      },
      onLeft: (id) => {
        parts.onLeft?.(id);
        const { count, names } = SkippedNames.of(this.#view.inode(id) ?? { xattr: {} });
        this.#skippedCount += count;
        for (const name of names) this.#nameSkipped(id, name);
      },
    };
  }

  /** Notes the keys that begin with the name of a file. */
  noteHiddenBy({ parentId, name }: Inode): void {
    this.#skippedCount++;
    this.#nameSkipped(parentId, `${name}/`);
  }

  #nameSkipped(directoryId: InodeId, name: string): void {
    this.#name(directoryId, `"${name}" in its under store ${reasonFor(name)}`);
  }

  /** @throws RockpoolError PERMISSION_DENIED for closed directories, else FAILED_PRECONDITION */
  requireNone(top: string): void {
    const count = this.#closedCount + this.#skippedCount;
    if (count === 0) return;
    const more = count > this.#lines.length ? [`… and ${count - this.#lines.length} more`] : [];
    const lines = [
      `The listing of ${visible(top)} is incomplete. Left out:`,
      ...this.#lines,
      ...more,
    ];
    const isDenied = this.#closedCount > 0;
    throw new RockpoolError(
      isDenied ? "PERMISSION_DENIED" : "FAILED_PRECONDITION",
      lines.join("\n  "),
      isDenied
        ? "Ask the owners for read and execute permission"
        : "Rename or remove them in the under store, then run `fs ls -f`",
      { reason: "ENTRIES_OMITTED" },
    );
  }

  #name(directoryId: InodeId, reason: string): void {
    if (this.#lines.length < NAMED_MAX)
      this.#lines.push(visible(`${this.#view.pathOf(directoryId)}: ${reason}`));
  }
}
