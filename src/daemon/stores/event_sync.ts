/**
 * Syncs the paths that S3 event notifications name. The store is asked what it has now, so a late,
 * repeated or forged event costs a look-up and changes nothing else. A new object where nothing is
 * cached costs none.
 * @module
 */

import { dirname, join } from "node:path/posix";
import { ignoring } from "../../base/common/errors.ts";
import { type Path, parsePath } from "../../base/common/path.ts";
import { canonicalLocation, isLocationWithin } from "../../base/common/store_location.ts";
import { Semaphore } from "../../base/world/concurrency.ts";
import type { FileSystem } from "../../client/file_system.ts";
import { AS_KNOWN } from "../../client/options.ts";
import { type ChangedObject, changedObjects } from "../../ufs/s3/s3_events.ts";
import { TEMPORARY_PREFIX } from "../../ufs/under_file_system.ts";

type Mount = { readonly path: string; readonly ufsUri: string };
type Place = { readonly mountPoint: string; readonly path: string };

/** Leaves most connections to a bucket to the calls of clients. */
const SYNCS_AT_ONCE = 16;
const nullIfMissing = ignoring("NOT_FOUND", "INVALID_ARGUMENT");

/** Where mounts show an object; nowhere for a key that the namespace would not list. */
export function placesOf(
  mounts: readonly Mount[],
  { bucket, key }: ChangedObject,
): readonly Place[] {
  const names = key.replace(/\/$/, "").split("/");
  if (names.some((name) => /^\.{0,2}$/.test(name) || name.startsWith(TEMPORARY_PREFIX))) return [];
  return mounts.flatMap(({ path, ufsUri }) => {
    const root = canonicalLocation(ufsUri);
    if (!isLocationWithin(root, { store: `s3://${bucket}`, names })) return [];
    return [{ mountPoint: path, path: join(path, names.slice(root.names.length).join("/")) }];
  });
}

type Parts = {
  /** A client, so that a standby can take events, too. */
  readonly files: () => Promise<FileSystem>;
  /** Null on a standby, whose table may lack a new mount. */
  readonly mounts: () => readonly Mount[] | null;
  readonly cachedPartOf: (path: Path) => Promise<Path>;
};

export class EventSync {
  readonly #parts: Parts;
  readonly #limit = new Semaphore(SYNCS_AT_ONCE);

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /**
   * Resolves when the change shows. Senders keep an event until then, so there is no queue here.
   * @throws RockpoolError INVALID_ARGUMENT when it is no notification
   */
  async handle(notification: string, signal: AbortSignal): Promise<void> {
    const objects = changedObjects(notification);
    if (objects.length === 0) return;
    const mounts =
      this.#parts.mounts() ??
      (await (await this.#parts.files()).getMountTable({ hasSpace: false, signal }));
    for (const object of objects)
      for (const place of placesOf(mounts, object))
        await this.#limit.run(() => this.#sync(place, object, signal), signal);
  }

  /** @throws RockpoolError INVALID_ARGUMENT for a key that is no path */
  async #cachedPartOf(path: string): Promise<Path> {
    return this.#parts.cachedPartOf(parsePath(path));
  }

  /** A directory of a bucket ends with its last object, without an event of its own. */
  async #sync({ mountPoint, path }: Place, object: ChangedObject, signal: AbortSignal) {
    const cached = await this.#cachedPartOf(path).catch(nullIfMissing);
    if (cached === null || (cached !== path && object.isCreated)) return;
    const files = await this.#parts.files();
    for (let at: string = cached; at !== mountPoint; at = dirname(at)) {
      if (
        (await files.getStatus(at, { loadMetadata: "ALWAYS", signal }).catch(nullIfMissing)) !==
        null
      )
        return;
      const parent = await files
        .getStatus(dirname(at), { ...AS_KNOWN, signal })
        .catch(nullIfMissing);
      if (parent !== null && parent.lengthBytes > 0) return; // it has other children
    }
  }
}
