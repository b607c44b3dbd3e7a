/**
 * Converts between the extents of a draft and the fields of `SavedDraft`, which each release has
 * added to. A draft is saved in the oldest form that can hold it, so that a rollback keeps it.
 * @module
 */
import type { NewAttributes } from "../../../base/common/posix.ts";
import { localExtent, PAGE_BYTES } from "../files/extents.ts";
import type { DraftFacts, Order } from "../files/publication.ts";
import type { ExtentOf, FileRow, Range, SavedBuffer, SavedDraft, SavedLease } from "./rows.ts";

type Leased = ExtentOf<SavedLease>;

/** Whether the extents and the local ranges are a detached stream with overwritten parts. */
function isOneStream(leased: readonly Leased[], local: readonly Range[]): boolean {
  const endBytes = leased.at(-1)?.end ?? 0;
  const bytesBelow = (sum: number, { start, end }: Range) =>
    sum + Math.max(0, Math.min(end, endBytes) - start);
  const isInPlace = (one: Leased) => one.source === leased[0]?.source && one.position === one.start;
  return leased.every(isInPlace) && [...leased, ...local].reduce(bytesBelow, 0) === endBytes;
}

type DraftImage = Pick<SavedDraft, "author" | "fence" | "modified" | "buffer" | "creation"> &
  Pick<DraftFacts, "kind" | "order"> & {
    readonly leased: readonly Leased[];
    readonly attributes?: NewAttributes | undefined;
  };

export function writeDraft(draft: DraftImage): SavedDraft {
  const { author, fence, modified, order, attributes } = draft;
  return {
    ...{ author, fence, modified, prefix: null },
    isAppendOnly: order === "appended",
    isSequential: order === "appended" || order === "sequential",
    hasOverwritten: order === "overwriting",
    ...bytesOf(draft),
    ...(attributes && { attributes }),
  };
}

function bytesOf({
  kind,
  buffer,
  leased,
  creation,
}: DraftImage): Pick<SavedDraft, "buffer" | "base" | "creation" | "extents"> {
  const cutAt = (truncatedBytes: number) => ({ ...buffer, truncatedBytes });
  const last = leased.at(-1);
  const isWhole = kind === "new" || kind === "rewrite";
  if (last === undefined) return { buffer: kind === "rewrite" ? cutAt(0) : buffer, creation };
  if (!isWhole || !isOneStream(leased, buffer.ranges))
    return { buffer: isWhole ? cutAt(0) : buffer, creation, extents: leased };
  const base = last.source === creation ? "creation" : last.source;
  return { buffer: cutAt(last.end), creation, base };
}

/** Each form has its own field. Builds that do not know it find the draft "volatile". */
export function rowFieldsOf(draft: SavedDraft | "volatile" | null) {
  if (draft === null || draft === "volatile") return { draft };
  if (draft.extents) return { draft: "volatile", extentDraft: draft } as const;
  if (draft.base || draft.creation) return { draft: "volatile", leasedDraft: draft } as const;
  return { draft };
}

export const draftOf = (row: FileRow) => row.extentDraft ?? row.leasedDraft ?? row.draft;

/** The parts of the written ranges whose pages release 0.6.0 has spilled. */
function* spilledOf({ ranges, segments = [] }: SavedBuffer): Generator<Leased> {
  for (const [source, pages] of segments)
    for (const range of ranges)
      for (let start = range.start; start < range.end; ) {
        const page = Math.floor(start / PAGE_BYTES);
        const [at, end] = [pages.get(page), Math.min(range.end, (page + 1) * PAGE_BYTES)];
        if (at !== undefined) yield { start, end, source, position: at + (start % PAGE_BYTES) };
        start = end;
      }
}

/**
 * `kind` is for a draft that is neither new nor an append. Later extents replace earlier ones.
 * @param hold is called once for each lease. `leases` has the results, but for the creation
 */
export async function readDraft<Held>(
  saved: SavedDraft,
  hold: (lease: SavedLease) => Promise<Held>,
) {
  const { buffer, prefix, creation } = saved;
  const { base = prefix ? { status: prefix, holder: saved.author } : undefined } = saved;
  const source = base === "creation" ? creation : base;
  const end = Math.min(source?.status.lengthBytes ?? 0, buffer.truncatedBytes);
  const extents: ExtentOf<SavedLease | null>[] = [
    ...(source === undefined ? [] : [{ start: 0, end, source, position: 0 }]),
    ...buffer.ranges.map(localExtent),
    ...spilledOf(buffer),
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
  return hasOverwritten === true ? "overwriting" : "random";
}
