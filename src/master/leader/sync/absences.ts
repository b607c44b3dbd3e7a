/**
 * Remembers when lookups found names missing in their stores. A name is forgotten as soon as the
 * store may have a file there that the namespace does not show.
 * @module
 */
import { BoundedMap } from "../../../common/bounded_map.ts";
import type { InodeId } from "../../../common/ids.ts";
import { childOf } from "../../../common/path.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import type { Inode } from "../../model/inode.ts";

const NAMES_MAX = 100_000;

export type Name = Pick<Inode, "parentId" | "name">;

export class Absences {
  readonly #state: MasterState;
  /** By location. Another directory may have taken the parent's place. */
  readonly #names = new BoundedMap<string, { parentId: InodeId; atMs: number }>(NAMES_MAX);

  constructor(state: MasterState) {
    this.#state = state;
    state.onStoreChange((change) => {
      if (change.kind === "evicted") this.#names.clear(); // its parents may have moved since
      if (change.kind === "reserved")
        for (const ufsPath of change.ufsPaths) this.#names.delete(ufsPath);
    });
  }

  note(name: Name, atMs: number): void {
    this.#names.set(this.#locationOf(name), { parentId: name.parentId, atMs });
  }

  isKnown(name: Name, sinceMs: number): boolean {
    const known = this.#names.get(this.#locationOf(name));
    return known?.parentId === name.parentId && known.atMs >= sinceMs;
  }

  #locationOf({ parentId, name }: Name): string {
    const { view } = this.#state;
    const parent = view.pathOf(parentId);
    return parent === null ? "" : view.mounts().resolve(childOf(parent, name)).ufsPath;
  }
}
