/**
 * The id by which a worker owns blocks (common/placement.ts). It is the worker's first id, and
 * stays with its disks, so that a worker with a new address still owns the blocks that it has.
 *
 *     <folder of blocks>/placement      "1 <id in decimal>\n", where 1 is the format's version
 *
 * One readable file is enough. Without any, the id follows the address again.
 * @module
 */
import { readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

export const PLACEMENT_FILE = "placement";

export class PlacementId {
  #id: bigint | undefined;
  #unwritten: readonly string[];

  constructor(folders: readonly string[]) {
    const paths = folders.map((folder) => join(folder, PLACEMENT_FILE));
    const ids = paths.map(readId);
    this.#id = ids.find((id) => id !== undefined);
    this.#unwritten = paths.filter((_, at) => ids[at] === undefined || ids[at] !== this.#id);
  }

  /** @param workerId the id of the present address */
  async of(workerId: bigint): Promise<bigint> {
    this.#id ??= workerId;
    const writes = this.#unwritten.map((path) => writeFile(path, `1 ${this.#id}\n`));
    this.#unwritten = [];
    await Promise.allSettled(writes); // a full or failing disk must not prevent the registration
    return this.#id;
  }

  async writeTo(folder: string): Promise<void> {
    this.#unwritten = [...this.#unwritten, join(folder, PLACEMENT_FILE)];
    if (this.#id !== undefined) await this.of(this.#id);
  }
}

function readId(path: string): bigint | undefined {
  try {
    const digits = /^1 (\d{1,19})\n$/.exec(readFileSync(path, "utf8"))?.[1];
    return digits === undefined ? undefined : BigInt.asUintN(63, BigInt(digits));
  } catch {
    return undefined; // it is missing, or the disk fails
  }
}
