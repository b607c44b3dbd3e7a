/**
 * The mode of copies, and for `fs cp -p` their owner, group and access control lists.
 *
 * A directory gets its own mode after its last file, so that a read-only one can be filled.
 * @module
 */
import { chmod } from "node:fs/promises";
import { isDeepStrictEqual } from "node:util";
import { allAclEntries } from "../../../base/common/acl.ts";
import type { AclChange } from "../../../client/master_client.ts";
import type { Entry, Place } from "./copy_places.ts";

/** Bits that the owner of a directory needs to fill it. */
const OWNER_BITS = 0o700;

/** The mode of a directory while it is filled. */
export function fillingMode({ mode }: Entry): number {
  return mode | OWNER_BITS;
}

/** The mode bits that a new copy may have. Others get no more than source and umask give. */
export function modeLimitOf(source: Entry | null): number {
  const mode = source === null || source.isStream ? 0o777 : source.mode;
  return (mode & 0o077 & ~process.umask()) | OWNER_BITS;
}

/** Calls `whenFull` when all parts of a directory that were begun have ended. */
export class Filling {
  readonly #whenFull: () => Promise<void>;
  #partsCount = 0;

  constructor(whenFull: () => Promise<void>) {
    this.#whenFull = whenFull;
  }

  begin(): void {
    this.#partsCount += 1;
  }

  /** Never rejects, unless `whenFull` does. */
  async end(): Promise<void> {
    this.#partsCount -= 1;
    if (this.#partsCount === 0) await this.#whenFull();
  }
}

/**
 * Gives a copy the attributes of its source. Within the cluster these are owner, group, mode and
 * both access control lists; otherwise only the mode, since users and groups of this host need not
 * be those of the cluster.
 * @throws RockpoolError PERMISSION_DENIED when the user may not give files to that owner or group;
 * mode and lists are kept all the same
 */
export async function keepAttributes(source: Entry, to: Place, signal: AbortSignal): Promise<void> {
  if (to.kind === "standard") return;
  if (to.kind === "local") return chmod(to.path, source.mode);
  const { mode, access } = source;
  const found = await to.files.getStatus(to.path, { signal });
  if (access === undefined) {
    if (found.mode !== mode) await to.files.setAttribute(to.path, { mode }, { signal });
    return;
  }
  const owned = {
    ...(found.owner === access.owner ? {} : { owner: access.owner }),
    ...(found.group === access.group ? {} : { group: access.group }),
  };
  const isOwned = Object.keys(owned).length === 0;
  const [given] = await Promise.allSettled([
    isOwned ? undefined : to.files.setAttribute(to.path, owned, { signal }),
  ]);
  await keepLists(access, found, (change) => to.files.setAcl(to.path, change, { signal }));
  if (given.status === "rejected") throw given.reason;
}

type Lists = Parameters<typeof allAclEntries>[0];

/** Makes the mode and the lists of a copy those of its source. */
async function keepLists(
  source: Lists,
  found: Lists,
  change: (change: AclChange) => Promise<void>,
): Promise<void> {
  const [wanted, present] = [source, found].map(allAclEntries);
  if (isDeepStrictEqual(wanted, present)) return;
  // Replacing a list keeps a default list that the copy has inherited and its source does not have.
  if (found.defaultAcl !== null && source.defaultAcl === null)
    await change({ action: "REMOVE_DEFAULT" });
  await change({ action: "REPLACE", entries: wanted ?? [] });
}
