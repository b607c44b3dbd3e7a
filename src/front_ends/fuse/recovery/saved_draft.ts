/**
 * Converts between a draft and its `SavedDraft`.
 * @module
 */
import type { NewAttributes } from "../../../base/common/posix.ts";
import { localExtent } from "../files/extents.ts";
import type { DraftFacts, Order } from "../files/publication.ts";
import type { Identity } from "../host/identities.ts";
import type { ExtentOf, FileRow, SavedDraft, SavedLease } from "./rows.ts";

type DraftImage = Pick<SavedDraft, "author" | "fence" | "modified" | "buffer" | "creation"> &
  Pick<DraftFacts, "kind" | "order"> & {
    readonly leased: readonly ExtentOf<SavedLease>[];
    readonly attributes?: NewAttributes | undefined;
    readonly setter?: Identity | undefined;
  };

export function writeDraft(draft: DraftImage): SavedDraft {
  const { author, fence, modified, kind, order, attributes, buffer, creation, leased } = draft;
  // A new file without leased bytes may go on as appends.
  const hidesCommitted = kind === "rewrite" || (kind === "new" && leased.length > 0);
  return {
    ...{ author, fence, modified, creation, extents: leased },
    isAppendOnly: order === "appended",
    isSequential: order === "appended" || order === "sequential",
    hasOverwritten: order === "overwriting",
    buffer: hidesCommitted ? { ...buffer, truncatedBytes: 0 } : buffer,
    ...(attributes && { attributes }),
    ...(draft.setter && { setter: draft.setter }),
  };
}

export const draftOf = (row: FileRow) => row.extentDraft ?? row.leasedDraft ?? row.draft;

/**
 * `kind` is for a draft that is neither new nor an append. Later extents replace earlier ones.
 * @param hold is called once for each lease. `leases` has the results, but for the creation
 */
export async function readDraft<Held>(
  saved: SavedDraft,
  hold: (lease: SavedLease) => Promise<Held>,
) {
  const { buffer, base, creation } = saved;
  const source = base === "creation" ? creation : base;
  const end = Math.min(source?.status.lengthBytes ?? 0, buffer.truncatedBytes);
  const extents: ExtentOf<SavedLease | null>[] = [
    ...(source === undefined ? [] : [{ start: 0, end, source, position: 0 }]),
    ...buffer.ranges.map(localExtent),
    ...(saved.extents ?? []),
  ];
  const kind = source !== undefined || buffer.truncatedBytes === 0 ? "rewrite" : "patch";
  const held = new Map<SavedLease | null | undefined, Held>();
  for (const lease of new Set([creation, ...extents.map((one) => one.source)]))
    if (lease) held.set(lease, await hold(lease));
  return {
    kind,
    order: orderOf(saved),
    extents: extents.map((one) => ({ ...one, source: held.get(one.source) ?? null })),
    creation: held.get(creation),
    leases: [...held].flatMap(([lease, result]) => (lease === creation ? [] : [result])),
  } as const;
}

function orderOf({ isAppendOnly, isSequential, hasOverwritten }: SavedDraft): Order {
  if (isAppendOnly) return "appended";
  if (isSequential) return "sequential";
  return hasOverwritten ? "overwriting" : "random";
}
