/**
 * Keeps a listing complete while metadata is evicted. An evicted path leaves the namespace but
 * stays in its store, so the listing loads it again before it gets there.
 * @module
 */
import type { InodeId } from "../../../base/common/ids.ts";
import { childOf, isWithin, type Path } from "../../../base/common/path.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import { type NamespaceView, targetOf } from "../../model/inode_tree.ts";
import type { Frame } from "../../model/listing.ts";
import { limitOf } from "./listing_progress.ts";

/** With so many evicted children, their directory is listed again instead. */
const LOOKUPS_MAX = 64;

export class Evictions {
  readonly end: () => void;
  readonly #view: NamespaceView;
  readonly #load: (path: Path) => Promise<void> | void;
  readonly #namesByDirectory = new Map<InodeId, string[]>();
  readonly #trees: Path[] = [];
  /** Directories of these trees that were asked for again. */
  readonly #reloaded = new Set<InodeId>();

  /** Records the evictions in and above a tree until `end`. */
  constructor(state: MasterState, top: Path, load: (path: Path) => Promise<void> | void) {
    this.#view = state.view;
    this.#load = load;
    this.end = state.onStoreChange((change) => {
      if (change.kind !== "evicted") return;
      const { parentId, name, kind } = change.inode;
      const parent = state.view.pathOf(parentId);
      if (parent === null || !(isWithin(top, parent) || isWithin(parent, top))) return;
      if (kind === "directory") this.#trees.push(childOf(parent, name));
      const names = this.#namesByDirectory.get(parentId) ?? [];
      if (names.length < LOOKUPS_MAX) this.#namesByDirectory.set(parentId, [...names, name]);
    });
  }

  /** See `ListingParts.reload`. */
  readonly reload = ({ directoryId, path, afterName }: Frame) => {
    const isGone = this.#trees.length > 0 && this.#view.chainOf(directoryId) === null;
    const isEvicted = isGone && this.#trees.some((tree) => isWithin(tree, path));
    if (isEvicted && !this.#reloaded.has(directoryId)) return this.#reloadTree(directoryId, path);
    const names = this.#namesByDirectory.get(directoryId);
    if (names === undefined) return null;
    this.#namesByDirectory.delete(directoryId);
    if (names.length === LOOKUPS_MAX) return Promise.resolve(directoryId);
    const ahead = names.filter((name) => name > limitOf(afterName ?? ""));
    return Promise.all(ahead.map((name) => this.#load(childOf(path, name)))).then(() => null);
  };

  async #reloadTree(id: InodeId, path: Path): Promise<InodeId | null> {
    this.#reloaded.add(id);
    await this.#load(path);
    const inode = targetOf(this.#view.walk(path));
    return inode?.kind === "directory" ? inode.id : null;
  }
}
