/**
 * Hides the masters' journal where it lies inside a mounted store. Its files are not listed or
 * found, their names cannot be taken, and the directories above them cannot be removed or renamed.
 * Other files in those directories stay usable.
 * @module
 */
import { decorated } from "../base/common/decorated.ts";
import { RockpoolError } from "../base/common/errors.ts";
import {
  type CanonicalLocation,
  canonicalLocation,
  isLocationWithin,
} from "../base/common/store_location.ts";
import type { MountedUfs } from "./ufs_uri.ts";
import type { Objects, Paging, UfsStatus, UnderFileSystem } from "./under_file_system.ts";

/** The journal's files and folders in one store. */
class JournalPaths {
  /** Each has a leading slash, and none at its end. */
  readonly #paths: readonly string[];

  constructor(paths: readonly string[]) {
    this.#paths = paths;
  }

  hides(path: string): boolean {
    return this.#paths.some((hidden) => isWithin(hidden, normal(path)));
  }

  shown(directory: string, children: readonly UfsStatus[]): readonly UfsStatus[] {
    if (!this.#overlaps(directory)) return children;
    return children.filter(({ name }) => !this.hides(`${directory}/${name}`));
  }

  /** Called before a path is made or changed. */
  requireOutside(path: string): void {
    if (this.hides(path)) throw refusal(`${path} belongs to`);
  }

  /** Called before a path is moved or removed with its content. */
  requireApart(path: string): void {
    this.requireOutside(path);
    if (this.#overlaps(path)) throw refusal(`${path} holds`);
  }

  #overlaps(path: string): boolean {
    if (this.#paths.length === 0) return false;
    const own = normal(path);
    return this.#paths.some((hidden) => isWithin(own, hidden) || isWithin(hidden, own));
  }
}

const pathOf = (names: readonly string[]) => names.map((name) => `/${name}`).join("");
const normal = (path: string) => pathOf(path.split("/").filter((name) => name !== ""));
const isWithin = (ancestor: string, path: string) => `${path}/`.startsWith(`${ancestor}/`);

function refusal(subject: string): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `${subject} the masters' journal (alluxio.master.journal.folder), and cannot be changed through the namespace`,
    "Use another path",
  );
}

/** Finds the journal below a mount's root. A local root may lead there by symbolic links. */
function pathFinder(
  store: UnderFileSystem,
  root: CanonicalLocation,
  journal: readonly CanonicalLocation[],
): () => JournalPaths | Promise<JournalPaths> {
  const below = (alias: CanonicalLocation) =>
    journal
      .filter((one) => isLocationWithin(alias, one) && one.names.length > alias.names.length)
      .map(({ names }) => pathOf([...root.names, ...names.slice(alias.names.length)]));
  const { disks } = store.capabilities;
  let found = disks === undefined ? new JournalPaths(below(root)) : null;
  const resolve = async () => {
    const real = (await disks?.realRoot()) ?? null;
    if (real === null) return new JournalPaths(below(root)); // the folder may appear later
    found = new JournalPaths([...below(root), ...below(canonicalLocation(real))]);
    return found;
  };
  return () => found ?? resolve();
}

type Find = ReturnType<typeof pathFinder>;

function hidingPaging(paging: Paging, find: Find): Paging {
  return {
    async listInPieces(path, take) {
      const journal = await find();
      if (journal.hides(path)) return false;
      return paging.listInPieces(path, (children, ...rest) =>
        take(journal.shown(path, children), ...rest),
      );
    },
  };
}

function hidingObjects(objects: Objects, find: Find): Objects {
  return decorated(objects, {
    async listTree(place) {
      const [journal, tree] = await Promise.all([find(), objects.listTree(place)]);
      for (const [path, children] of tree)
        if (journal.hides(path)) tree.delete(path);
        else if (children !== null) tree.set(path, journal.shown(path, children));
      return tree;
    },
    async publish(staged, path, options) {
      (await find()).requireOutside(path);
      return objects.publish(staged, path, options);
    },
  });
}

function hidingStore(store: UnderFileSystem, find: Find): UnderFileSystem {
  const { paging, objects } = store.capabilities;
  const outside =
    <A extends unknown[], R>(change: (path: string, ...rest: A) => Promise<R>) =>
    async (path: string, ...rest: A): Promise<R> => {
      (await find()).requireOutside(path);
      return change.call(store, path, ...rest);
    };
  /** A namespace may still know the journal from before it was hidden, and may forget it. */
  const removing =
    <A extends unknown[], R>(remove: (path: string, ...rest: A) => Promise<R>, ifAbsent: R) =>
    async (path: string, ...rest: A): Promise<R> => {
      const journal = await find();
      if (journal.hides(path)) return ifAbsent;
      journal.requireApart(path);
      return remove.call(store, path, ...rest);
    };
  return decorated<UnderFileSystem>(store, {
    capabilities: {
      ...store.capabilities,
      ...(paging && { paging: hidingPaging(paging, find) }),
      ...(objects && { objects: hidingObjects(objects, find) }),
    },
    status: async (path, ...rest) =>
      (await find()).hides(path) ? null : store.status(path, ...rest),
    async list(path) {
      const journal = await find();
      const children = journal.hides(path) ? null : await store.list(path);
      return children && journal.shown(path, children);
    },
    async open(path) {
      if ((await find()).hides(path))
        throw new RockpoolError("NOT_FOUND", `${path} does not exist`);
      return store.open(path);
    },
    async rename(from, to, options) {
      const journal = await find();
      journal.requireApart(from);
      journal.requireOutside(to);
      return store.rename(from, to, options);
    },
    createDirectory: outside(store.createDirectory),
    create: outside(store.create),
    setMode: outside(store.setMode),
    setOwner: outside(store.setOwner),
    remove: removing(store.remove, false),
    findUnknown: removing(store.findUnknown, null),
    removeKnown: removing(store.removeKnown, null),
  });
}

/** @param journalUris the journal's files and folders */
export function hidingJournal(open: MountedUfs, journalUris: readonly string[]): MountedUfs {
  const journal = journalUris.map(canonicalLocation);
  const known = new WeakMap<UnderFileSystem, UnderFileSystem>();
  const hiding = (store: UnderFileSystem, root: CanonicalLocation) =>
    journal.some((one) => one.store === root.store)
      ? hidingStore(store, pathFinder(store, root, journal))
      : store;
  return (uri, properties) => {
    const plain = open(uri, properties);
    const store = known.get(plain) ?? hiding(plain, canonicalLocation(uri));
    known.set(plain, store);
    return store;
  };
}
