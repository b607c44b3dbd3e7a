/**
 * Tells whether the folder of a store in HDFS is away: it was there, and others have renamed or
 * removed it. HDFS makes missing parents with each write, and the new folder would seem emptied.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { KnownDisks } from "../local/known_disks.ts";

export class HdfsFolder {
  readonly #location: string;
  readonly #disks: KnownDisks;
  readonly #exists: () => Promise<boolean>;
  #wasSeen = false;

  /** @param location hdfs://host:port/path */
  constructor(location: string, disks: KnownDisks, exists: () => Promise<boolean>) {
    this.#location = location;
    this.#disks = disks;
    this.#exists = exists;
  }

  /** Called when HDFS has shown the folder, or something in it. */
  async noteSeen(): Promise<void> {
    if (this.#wasSeen) return;
    this.#wasSeen = true;
    await this.#disks.noteFolder(this.#location);
  }

  /** See `RootFolder.knownDisk`. */
  known(): Promise<string | null> {
    return this.#disks.diskOf(this.#location);
  }

  /** See `RootFolder.expectDisk`. */
  expect(known: string | null): Promise<void> {
    return this.#disks.expect(this.#location, known);
  }

  async isAway(): Promise<boolean> {
    const wasThere = this.#wasSeen || (await this.#disks.isExpected(this.#location));
    return wasThere && !(await this.#exists());
  }

  /** @throws RockpoolError UNAVAILABLE while the folder is away */
  async require(): Promise<void> {
    if (!(await this.isAway())) return;
    throw new RockpoolError(
      "UNAVAILABLE",
      `The folder ${this.#location} of the under store is not there any more: bring it back`,
      "If its files are gone for good, make an empty folder of that name",
    );
  }
}
