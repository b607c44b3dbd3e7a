/**
 * Keeps listings and the action DELETE_ALLUXIO of times to live apart. That action takes a file
 * from the namespace while its store keeps it, so a listing that is under way would lack the file.
 * @module
 */
import type { InodeId } from "../../../common/ids.ts";
import { isStored } from "../../model/inode.ts";
import type { Listed, Loading, Prepared } from "../../model/listing.ts";

export type RunningListing = {
  /** Holds a directory, and prepares it once the removals that are on their way there are done. */
  readonly enter: (directoryId: InodeId, prepare: () => Prepared) => Prepared;
  readonly leave: (directoryId: InodeId) => void;
  /** Leaves all directories. */
  readonly end: () => void;
};

type Removal = { readonly directoryIds: ReadonlySet<InodeId>; readonly done: Promise<void> };

async function prepareAfter(
  removals: readonly Removal[],
  prepare: () => Prepared,
): Promise<Loading | undefined> {
  await Promise.allSettled(removals.map(({ done }) => done));
  return (await prepare()) ?? undefined;
}

export class RunningListings {
  /** The directories that each listing is in. */
  readonly #listings = new Set<ReadonlySet<InodeId>>();
  readonly #removals = new Set<Removal>();

  begin(): RunningListing {
    const entered = new Set<InodeId>();
    this.#listings.add(entered);
    return {
      enter: (directoryId, prepare) => {
        entered.add(directoryId);
        const removals = [...this.#removals].filter((one) => one.directoryIds.has(directoryId));
        if (removals.length === 0) return prepare();
        return prepareAfter(removals, prepare);
      },
      leave: (directoryId) => void entered.delete(directoryId),
      end: () => void this.#listings.delete(entered),
    };
  }

  /** Removes paths from the cluster alone, except stored ones whose directory is being listed. */
  async spare(
    listed: readonly Listed[],
    remove: (unlisted: readonly Listed[]) => Promise<void>,
  ): Promise<void> {
    const listings = [...this.#listings];
    const unlisted = listed.filter(
      ({ inode }) => !isStored(inode) || !listings.some((entered) => entered.has(inode.parentId)),
    );
    if (unlisted.length === 0) return;
    const directoryIds = new Set(unlisted.map(({ inode }) => inode.parentId));
    const removal = { directoryIds, done: remove(unlisted) };
    this.#removals.add(removal);
    await removal.done.finally(() => this.#removals.delete(removal));
  }
}
