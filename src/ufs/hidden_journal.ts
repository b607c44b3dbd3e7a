/**
 * Hides the masters' journal where it lies inside a mounted store. Its files are not listed or
 * found, their names cannot be taken, and the directories above them cannot be removed or renamed.
 * Nor do those lose their owner's rights in the store, which could lock the masters out. A store
 * takes other changes of mode and owner only from that owner or a superuser, who keep their access.
 * Other files in them stay usable. Backups are hidden in the same way.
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

const OWNER_RIGHTS = 0o700;

export type Journal = {
  /** URIs of its folder. */
  readonly folders: readonly string[];
  /** Whether a name in the folder is the journal's. */
  readonly isOwn: (name: string) => boolean;
  /** Whether a mount is in the journal's store, although its URI spells that differently. */
  readonly isAlias: (...mount: Parameters<MountedUfs>) => boolean;
  /** The files are backups, which no running master needs. */
  readonly areBackups?: boolean;
};

/** Hidden names in a directory. Its path has a leading slash, and none at its end. */
type Hidden = { readonly directory: string; readonly has: (name: string) => boolean };

/** The journal's files and folders in one store. */
class JournalPaths {
  readonly #hidden: readonly Hidden[];

  readonly #areBackups: boolean;

  constructor(hidden: readonly Hidden[], { areBackups = false }: Journal) {
    this.#hidden = hidden;
    this.#areBackups = areBackups;
  }

  hides(path: string): boolean {
    return this.#hidden.some(({ directory, has }) => {
      const own = normal(path);
      if (!own.startsWith(`${directory}/`)) return false;
      const [name = ""] = own.slice(directory.length + 1).split("/", 1);
      return has(name);
    });
  }

  shown(directory: string, children: readonly UfsStatus[]): readonly UfsStatus[] {
    if (!this.#overlaps(directory)) return children;
    return children.filter(({ name }) => !this.hides(`${directory}/${name}`));
  }

  /** Called before a path is made or changed. */
  requireOutside(path: string): void {
    if (this.hides(path)) throw refusal(`${path} belongs to`, this.#areBackups);
  }

  /** Called before a path is moved or removed. */
  requireApart(path: string): void {
    this.requireOutside(path);
    if (this.#overlaps(path)) throw refusal(`${path} holds`, this.#areBackups);
  }

  requireMode(path: string, mode: number): void {
    const keepsOwner = (mode & OWNER_RIGHTS) === OWNER_RIGHTS;
    if (keepsOwner || this.#areBackups) this.requireOutside(path);
    else this.requireApart(path);
  }

  #overlaps(path: string): boolean {
    return this.hides(path) || this.#hidden.some((one) => isWithin(normal(path), one.directory));
  }
}

const pathOf = (names: readonly string[]) => names.map((name) => `/${name}`).join("");
const normal = (path: string) => pathOf(path.split("/").filter((name) => name !== ""));
const isWithin = (ancestor: string, path: string) => `${path}/`.startsWith(`${ancestor}/`);

function refusal(subject: string, areBackups: boolean): RockpoolError {
  const files = areBackups
    ? "backups (alluxio.master.backup.directory)"
    : "journal (alluxio.master.journal.folder)";
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `${subject} the masters' ${files}, and cannot be changed through the namespace`,
    "Use another path",
  );
}

/**
 * The hidden names of a mount. The root itself is always shown, so that the mount keeps working.
 * @param place where the root really is
 */
function hiddenBelow(
  root: CanonicalLocation,
  place: CanonicalLocation,
  { folders, isOwn }: Journal,
): readonly Hidden[] {
  return folders.map(canonicalLocation).flatMap((folder): Hidden[] => {
    if (isLocationWithin(place, folder)) {
      const below = folder.names.slice(place.names.length);
      return [{ directory: pathOf([...root.names, ...below]), has: isOwn }];
    }
    const isInside =
      isLocationWithin(folder, place) && isOwn(place.names[folder.names.length] ?? "");
    return isInside ? [{ directory: pathOf(root.names), has: () => true }] : [];
  });
}

/** Finds the journal in a mount. A local root may lead there by symbolic links. */
function pathFinder(
  store: UnderFileSystem,
  root: CanonicalLocation,
  journal: Journal,
): () => JournalPaths | Promise<JournalPaths> {
  const below = (place: CanonicalLocation) => hiddenBelow(root, place, journal);
  const { disks } = store.capabilities;
  let found = disks === undefined ? new JournalPaths(below(root), journal) : null;
  const resolve = async () => {
    const real = (await disks?.realRoot()) ?? null;
    if (real === null) return new JournalPaths(below(root), journal); // the folder may appear later
    found = new JournalPaths([...below(root), ...below(canonicalLocation(real))], journal);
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
  const guarded =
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
    createDirectory: guarded(store.createDirectory),
    create: guarded(store.create),
    async setMode(path, mode) {
      (await find()).requireMode(path, mode);
      return store.setMode(path, mode);
    },
    setOwner: guarded(store.setOwner),
    remove: removing(store.remove, false),
    findUnknown: removing(store.findUnknown, null),
    removeKnown: removing(store.removeKnown, null),
  });
}

export function hidingJournal(open: MountedUfs, journal: Journal): MountedUfs {
  const stores = journal.folders.map((uri) => canonicalLocation(uri).store);
  const known = new WeakMap<UnderFileSystem, UnderFileSystem>();
  const hiding = (plain: UnderFileSystem, ...mount: Parameters<MountedUfs>) => {
    const root = canonicalLocation(mount[0]);
    const store = stores.find((one) => one === root.store || journal.isAlias(...mount));
    if (store === undefined) return plain;
    return hidingStore(plain, pathFinder(plain, { ...root, store }, journal));
  };
  return (uri, properties) => {
    const plain = open(uri, properties);
    const store = known.get(plain) ?? hiding(plain, uri, properties);
    known.set(plain, store);
    return store;
  };
}
