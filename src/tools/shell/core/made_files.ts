/**
 * The local files that one command has made. Two names may lead to one file, by a link or on a disk
 * that ignores case, and the second copy must not replace the first.
 * @module
 */

import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { rename, rm, stat } from "node:fs/promises";
import { RockpoolError } from "../../../base/common/errors.ts";
import { visible } from "../../../base/common/visible.ts";
import { Mutex } from "../../../base/world/concurrency.ts";

/** Some file systems have no unique inode numbers, so size and time count, too. */
async function identityOf(path: string): Promise<string> {
  const { dev, ino, size, mtimeNs } = await stat(path, { bigint: true });
  return [dev, ino, size, mtimeNs].join(":");
}

async function hashOf(path: string): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of createReadStream(path)) hash.update(chunk);
  return hash.digest("hex");
}

export class MadeFiles {
  readonly #identities = new Set<string>();
  readonly #renames = new Mutex();

  /**
   * Gives a complete temporary file its name.
   * @throws RockpoolError ALREADY_EXISTS when this command has put other bytes there
   */
  async name(temporary: string, target: string): Promise<void> {
    const identity = await identityOf(temporary);
    const isRenamed = await this.#renames.run(async () => {
      // A target that cannot be examined is new, or fails the rename.
      if (this.#identities.has(await identityOf(target).catch(() => ""))) return false;
      await rename(temporary, target);
      this.#identities.add(identity);
      return true;
    });
    if (isRenamed) return;
    if ((await hashOf(temporary)) === (await hashOf(target))) return rm(temporary);
    throw new RockpoolError(
      "ALREADY_EXISTS",
      `file://${visible(target)} was just copied under another name, and is kept`,
      "Copy to a folder without links, on a disk that tells upper from lower case",
    );
  }
}
