/**
 * Translates paths to locations in the mounted under stores, and back.
 *
 * Pure. Locations in under stores are URIs or plain absolute paths, as the mount names them,
 * without a trailing slash; a path below the mount is appended as it is.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import {
  beginsWithNames,
  childOf,
  isWithin,
  nameOf,
  namesOf,
  type Path,
  parsePath,
} from "../../base/common/path.ts";
import {
  type CanonicalLocation,
  canonicalLocation,
  isLocationWithin,
  locationsOverlap,
} from "../../base/common/store_location.ts";
import { MASKED } from "../../base/conf/configuration.ts";
import { holdsSecret } from "../../base/conf/keys.ts";
import { TEMPORARY_PREFIX } from "../../ufs/under_file_system.ts";
import type { MountRow } from "./inode.ts";

export type MountedPath = { readonly mount: MountRow; readonly ufsPath: string };

/**
 * A location without its trailing slashes ("file:///" and "/" become an empty path below the
 * authority).
 */
export function trimUfsUri(uri: string): string {
  return uri.endsWith("/") ? uri.replace(/\/+$/, "") : uri;
}

function below(path: Path, ancestor: string): string {
  if (ancestor === "/") return path === "/" ? "" : path;
  return path.slice(ancestor.length);
}

/** The location of the folder that holds a location. */
export function ufsParentOf(ufsPath: string): string {
  return ufsPath.slice(0, ufsPath.lastIndexOf("/"));
}

export function isUfsWithin(ancestor: string, ufsPath: string): boolean {
  return beginsWithNames(ufsPath, ancestor);
}

/** The properties to open a mount's store with; null for the root mount, see MountedUfs. */
export function propertiesOf({ path, properties }: MountRow): ReadonlyMap<string, string> | null {
  return path === "/" ? null : new Map(properties.map(({ name, value }) => [name, value]));
}

/** The properties with secrets masked, for users. */
export function shownProperties({ properties }: MountRow): ReadonlyMap<string, string> {
  return new Map(
    properties.map(({ name, value }) => [name, holdsSecret(name, value) ? MASKED : value]),
  );
}

export class MountTable {
  readonly rows: readonly MountRow[];
  /** Those that take no changes until the cluster is resumed (suspension.ts). */
  readonly held: readonly MountRow[];
  /** Their locations without trailing slashes. */
  readonly #places: ReadonlyMap<MountRow, string>;
  readonly #roots: ReadonlyMap<MountRow, CanonicalLocation>;

  constructor(rows: readonly MountRow[], heldIds: readonly number[] = []) {
    this.rows = rows;
    this.held = rows.filter(({ mountId }) => heldIds.includes(mountId));
    this.#places = new Map(rows.map((row) => [row, trimUfsUri(row.ufsUri)]));
    this.#roots = new Map(rows.map((row) => [row, canonicalLocation(row.ufsUri)]));
  }

  /** The innermost mount of a path. */
  resolve(path: Path): MountedPath {
    let found: MountRow | undefined;
    for (const row of this.rows)
      if (
        isWithin(row.path as Path, path) &&
        (found === undefined || row.path.length > found.path.length)
      )
        found = row;
    invariant(found !== undefined, "the root is mounted");
    const ufsPath = `${this.#places.get(found)}${below(path, found.path)}`;
    return { mount: found, ufsPath: ufsPath === "" ? "/" : ufsPath };
  }

  isMountPoint(path: Path): boolean {
    return this.at(path) !== null;
  }

  /** The mount at exactly this path. */
  at(path: Path): MountRow | null {
    return this.rows.find((row) => row.path === path) ?? null;
  }

  /** The mounts at and below a path, innermost first. */
  within(path: Path): MountRow[] {
    return this.rows
      .filter((row) => isWithin(path, row.path as Path))
      .sort((one, other) => other.path.length - one.path.length);
  }

  without(row: MountRow): MountTable {
    return new MountTable(this.rows.filter((other) => other !== row));
  }

  /** Number of names in the path of the mount that a path is in. */
  depthOfMount(path: Path): number {
    return this.rows.length === 1 ? 0 : namesOf(this.resolve(path).mount.path as Path).length;
  }

  /** The mount whose store contains a location; null when it was unmounted since. */
  holding(ufsPath: string): MountRow | null {
    const place = trimUfsUri(ufsPath);
    for (const [row, root] of this.#places) if (isUfsWithin(root, place)) return row;
    return null;
  }

  /** A mount whose location contains the given one or is below it, in whatever notation. */
  overlapping(ufsUri: string): MountRow | null {
    return this.rows.find((row) => locationsOverlap(row.ufsUri, ufsUri)) ?? null;
  }

  /** @throws RockpoolError INVALID_ARGUMENT when no mount covers the location */
  reverse(ufsUri: string): { readonly mount: MountRow; readonly path: Path } {
    const wanted = canonicalLocation(ufsUri);
    for (const [row, root] of this.#roots) {
      if (!isLocationWithin(root, wanted)) continue;
      const names = wanted.names.slice(root.names.length);
      const path = parsePath(names.reduce(childOf, row.path as Path));
      // Another store may be mounted over that path.
      if (this.resolve(path).mount === row) return { mount: row, path };
    }
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `No mount point covers the under store location ${ufsUri}`,
      "List the mount points with `rockpool fs mount`",
    );
  }

  /** False for a read-only or held mount. */
  isWritable(mount: MountRow): boolean {
    return !mount.isReadOnly && !this.held.includes(mount);
  }

  /** @throws RockpoolError PERMISSION_DENIED for a path under a read-only or held mount */
  checkWritable(path: Path): MountedPath {
    const mounted = this.resolve(path);
    if (mounted.mount.isReadOnly)
      throw new RockpoolError(
        "PERMISSION_DENIED",
        `A write operation on ${path} under a readonly mount point ${mounted.mount.path} is not allowed`,
        "Write below another mount point",
      );
    if (this.held.includes(mounted.mount))
      throw new RockpoolError(
        "PERMISSION_DENIED",
        `Cannot change ${path}: the mount point ${mounted.mount.path} comes from a backup, and is readonly until the cluster is resumed`,
        "If this cluster may change the stores that `rockpool fs mount` lists, run `rockpool fsadmin resume`",
      );
    return mounted;
  }

  /**
   * Refuses to move or remove a path together with mounts in it.
   * @throws RockpoolError FAILED_PRECONDITION for a mount point or a path above one
   */
  checkNoneWithin(path: Path, deed: "delete" | "rename"): void {
    if (this.rows.length === 1) return;
    const [inner] = this.within(path);
    if (inner === undefined || inner.path === "/") return;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot ${deed} ${path}: ${inner.path === path ? "it is a mount point" : `it contains the mount point ${inner.path}`}`,
      `Unmount ${inner.path} first, which leaves the under store as it is`,
    );
  }

  /**
   * The temporary path that a worker persists a file to; in the root of the mount, where no rename
   * moves it.
   * @param name differs from those of other clusters, which may use the same store
   */
  temporaryFor(mount: MountRow, name: string): string {
    return `${trimUfsUri(mount.ufsUri)}/${TEMPORARY_PREFIX}persist.${name}`;
  }
}

/** Whether an under store has an unfinished file at a path. Such names are never used again. */
export function isTemporary(ufsPath: string): boolean {
  return nameOf(ufsPath as Path).startsWith(TEMPORARY_PREFIX); // the last name is the same in a URI
}
