/**
 * Computes which blocks an edit replaces. Pure.
 * @module
 */
import type { CommandOf } from "../command.ts";
import type { FileInode } from "../inode.ts";
import type { EditState, Run } from "./edit_state.ts";
import { editsOf } from "./revisions.ts";

export type EditShape = Omit<CommandOf<"beginEdit">, "kind" | "fileId" | "ifRevision">;
export type PendingEdit = NonNullable<EditState["pending"]>;

/** From `start` to before `end`, in bytes or in blocks. */
type Span = { start: number; end: number };

export function planEdit(file: FileInode, shape: EditShape): PendingEdit {
  const { lengthBytes: oldBytes, blockSizeBytes } = file;
  const { runs, lastSerial } = editsOf(file);
  const keptBytes = Math.min(oldBytes, shape.truncateBytes ?? oldBytes);
  const changed = shape.ranges.map(({ offsetBytes, lengthBytes }): Span => {
    const start = offsetBytes + (shape.isFromEnd ? oldBytes : 0);
    return { start, end: start + lengthBytes };
  });
  const leastBytes = Math.max(keptBytes, shape.lengthMinBytes);
  const lengthBytes = changed.reduce((most, { end }) => Math.max(most, end), leastBytes);
  // A block's length never changes, so even a mere truncation replaces the block that it cuts.
  if (keptBytes < Math.max(oldBytes, lengthBytes))
    changed.push({ start: keptBytes, end: lengthBytes });
  const touched = blocksOf(changed, blockSizeBytes);
  let serial = lastSerial;
  const added = touched.map(({ start, end }): Run => {
    const run = { index: start, serial: serial + 1, count: end - start };
    serial += run.count;
    return run;
  });
  const behindEnd = { start: Math.ceil(lengthBytes / blockSizeBytes), end: Infinity };
  const layout = {
    revision: Math.max(serial, lastSerial + 1),
    runs: [...outside(runs, [...touched, behindEnd]), ...added].sort((a, b) => a.index - b.index),
    lengthBytes,
  };
  return { layout, isAppend: changed.every(({ start }) => start >= oldBytes) };
}

/** The blocks that spans of bytes touch, sorted and merged. */
function blocksOf(spans: readonly Span[], blockSizeBytes: number): Span[] {
  const merged: Span[] = [];
  for (const bytes of spans.toSorted((a, b) => a.start - b.start)) {
    const start = Math.floor(bytes.start / blockSizeBytes);
    const end = Math.ceil(bytes.end / blockSizeBytes);
    const last = merged.at(-1);
    if (last !== undefined && start <= last.end) last.end = Math.max(last.end, end);
    else if (end > start) merged.push({ start, end });
  }
  return merged;
}

/** The parts of runs that lie in no hole. Both are sorted, and the last hole has no end. */
function* outside(runs: readonly Run[], holes: readonly Span[]): Iterable<Run> {
  let next = 0;
  for (const { index, serial, count } of runs)
    for (let at = index; at < index + count;) {
      const hole = holes[next] as Span; // the last one is never passed
      const end = Math.min(hole.start, index + count);
      if (at < end) yield { index: at, serial: serial + at - index, count: end - at };
      if (hole.end <= at) next += 1;
      else at = hole.end;
    }
}
