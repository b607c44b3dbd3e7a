/**
 * The entries of a store's directory that the namespace cannot show, such as names that are not
 * UTF-8. They are noted in an extended attribute of the directory, so that later listings and later
 * leaders can name them without asking the store. Its value is UTF-8:
 *
 *     rockpool.skipped.1 = <count> NUL <name> NUL <name> …      the first names only
 *
 * Pure.
 * @module
 */
import { parseSkipped, SKIPPED_ATTRIBUTE } from "../../base/common/skipped_entries.ts";
import type { CommandOf } from "./command.ts";
import type { DirectoryInode } from "./inode.ts";

const NAMES_MAX = 10;
const NAME_CHARS_MAX = 256;

export class SkippedNames {
  count = 0;
  readonly names: string[] = [];

  static of({ xattr }: Pick<DirectoryInode, "xattr">): SkippedNames {
    const skipped = new SkippedNames();
    const { count, names } = parseSkipped(xattr[SKIPPED_ATTRIBUTE]);
    for (const name of names) skipped.add(name);
    skipped.count = Math.max(skipped.count, count);
    return skipped;
  }

  add(name: string): void {
    this.count++;
    if (this.names.length < NAMES_MAX)
      this.names.push(name.slice(0, NAME_CHARS_MAX).replaceAll("\0", "\ufffd"));
  }

  /** The command that notes these names in a directory; null when it has them already. */
  commandFor(directory: DirectoryInode): CommandOf<"setXattr"> | null {
    const text = this.#text();
    if (text === SkippedNames.of(directory).#text()) return null;
    const strategy = this.count === 0 ? "DELETE_KEYS" : "UNION_REPLACE";
    return {
      kind: "setXattr",
      ids: [directory.id],
      strategy,
      xattr: { [SKIPPED_ATTRIBUTE]: new TextEncoder().encode(text) },
    };
  }

  #text(): string {
    return [this.count, ...this.names].join("\0");
  }
}
