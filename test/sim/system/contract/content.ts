/**
 * The contents of files as short texts. A file consists of cells, and the bytes of a cell name the
 * call that wrote it and its position there: "7a7b9a" is write 7 followed by append 9.
 * @module
 */

/** Cells, or one of the constants below. */
export type Content = string;
export const ABSENT = "absent";
export const DIRECTORY = "directory";
export const INCOMPLETE = "incomplete";
export const EMPTY = "";
/** Bytes that nobody has written. */
export const TORN = "torn";
export const UNREADABLE = "unreadable";

export const BLOCK_BYTES = 1024;
/** Cells straddle the ends of blocks. */
export const CELL_BYTES = 320;
const HOLE = "_";
const CELL = /\d+[a-z]|_/g;

export const cellsOf = (content: Content): string[] => content.match(CELL) ?? [];
export const isData = (content: Content) => cellsOf(content).join("") === content;
export const symlinkTo = (target: string): Content => `->${target}`;
export const targetOf = (content: Content) => (content.startsWith("->") ? content.slice(2) : null);

export function version(number: number, cellCount: number): Content {
  return Array.from({ length: cellCount }, (_, at) => number + (10 + at).toString(36)).join("");
}

export function halvesOf(content: Content): [Content, Content] {
  const cells = cellsOf(content);
  return [cells.splice(0, cells.length / 2).join(""), cells.join("")];
}

export type CellRange = { readonly fromCell?: number; readonly cellCount?: number };

/** The content that a read of a range sees. */
export function sliceOf(
  content: Content,
  { fromCell = 0, cellCount = Infinity }: CellRange,
): Content {
  return isData(content)
    ? cellsOf(content)
        .slice(fromCell, fromCell + cellCount)
        .join("")
    : content;
}

/** As pwrite(2), or with `truncates` as ftruncate(2) and then pwrite(2). */
export function patched(
  base: Content,
  patch: { readonly atCell: number; readonly content: Content; readonly truncates: boolean },
): Content {
  const cells = cellsOf(base);
  const head = Array.from({ length: patch.atCell }, (_, at) => cells[at] ?? HOLE);
  const tail = patch.truncates ? [] : cells.slice(patch.atCell + cellsOf(patch.content).length);
  return [...head, patch.content, ...tail].join("");
}

export function bytesOf(content: Content): Buffer {
  const cells = cellsOf(content);
  const bytes = Buffer.allocUnsafe(cells.length * CELL_BYTES);
  for (const [at, cell] of cells.entries())
    bytes.fill(cell === HOLE ? 0 : cell, at * CELL_BYTES, (at + 1) * CELL_BYTES);
  return bytes;
}

export function contentOf(bytes: Uint8Array): Content {
  const text = Buffer.from(bytes).toString("latin1");
  let content = EMPTY;
  for (let at = 0; at < text.length; at += CELL_BYTES)
    content += cellsOf(text.slice(at, at + 6))[0] ?? HOLE;
  return bytesOf(content).equals(bytes) ? content : TORN;
}
