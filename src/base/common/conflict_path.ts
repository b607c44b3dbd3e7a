/**
 * The name of a file whose own name an external writer has taken in the under store. Pure.
 * @module
 */
import { NAME_BYTES_MAX } from "./limits.ts";
import { childOf, nameOf, type Path, parentOf } from "./path.ts";

/** Query engines skip names that begin with a dot. */
export function conflictPathOf(path: Path, fileId: bigint): Path {
  const ending = `.conflict-${fileId}`;
  const name = `.${nameOf(path)}`;
  const buffer = new Uint8Array(NAME_BYTES_MAX - ending.length);
  const { read } = new TextEncoder().encodeInto(name, buffer);
  return childOf(parentOf(path), name.slice(0, read) + ending);
}
