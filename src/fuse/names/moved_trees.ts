/**
 * Keeps `mv` from deleting files that it has not copied.
 *
 * Between file systems it lists each directory twice, to copy and to delete, and a sync in between
 * can add names. So it sees only those of its first listing again, and its rmdir reports the rest.
 * The kernel does not tell a mount of such a move, so the program is recognized by its name.
 * @module
 */
import type { Path } from "../../common/path.ts";
import { startOfMove } from "../host/processes.ts";

/** Whether a listing shows a name. */
export type NameFilter = (name: string) => boolean;
type Move = { readonly start: string; readonly listed: Map<Path, Set<string>> };

export class MovedTrees {
  readonly #byProcess = new Map<number, Move>();

  /** The directory is a destination, which `mv --backup` lists again to find a free number. */
  renamingInto(pid: number, path: Path): void {
    this.#byProcess.get(pid)?.listed.delete(path);
  }

  /** Called when a process begins to read an open directory. */
  filterFor(pid: number, path: Path): NameFilter {
    for (const [other, { start }] of this.#byProcess)
      if (startOfMove(other) !== start) this.#byProcess.delete(other);
    const start = startOfMove(pid);
    if (start === null) return () => true;
    const move: Move = this.#byProcess.get(pid) ?? { start, listed: new Map() };
    this.#byProcess.set(pid, move);
    const first = move.listed.get(path);
    if (first !== undefined) return (name) => first.has(name);
    const names = new Set<string>();
    move.listed.set(path, names);
    return (name) => {
      names.add(name);
      return true;
    };
  }
}
