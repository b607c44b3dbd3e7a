/**
 * Paths of the cluster for locations in its under stores: `s3://bucket/dir/file` is below the mount
 * of `s3://bucket/dir`.
 * @module
 */
import { dirname } from "node:path/posix";
import { RockpoolError } from "../../base/common/errors.ts";
import { orNull } from "../../base/common/or_null.ts";
import {
  type CanonicalLocation,
  canonicalLocation,
  isLocationWithin,
} from "../../base/common/store_location.ts";
import type { MountPoint } from "../../client/file_status.ts";
import type { FileSystem } from "../../client/file_system.ts";
import { AS_KNOWN } from "../../client/options.ts";

/** How long the list of mounts is used again. */
const FRESH_MS = 5000;

const withoutSlash = (path: string) => path.replace(/\/+$/, "");

/** The path below a mount; null when the location is not there. */
function pathBelow({ path, ufsUri }: MountPoint, location: CanonicalLocation): string | null {
  const root = canonicalLocation(ufsUri);
  if (!isLocationWithin(root, location)) return null;
  const below = location.names.slice(root.names.length).map((name) => `/${name}`);
  return `${withoutSlash(path)}${below.join("")}` || "/";
}

type Place = { readonly mount: MountPoint; readonly path: string };

/** Where the cluster shows a location; null when no mount has it, or another one hides it. */
function placeOf(mounts: readonly MountPoint[], location: CanonicalLocation): Place | null {
  // A mount inside another one is the longer path.
  const innerFirst = [...mounts].sort((a, b) => b.path.length - a.path.length);
  for (const mount of innerFirst) {
    const path = pathBelow(mount, location);
    if (path === null) continue;
    const shown = innerFirst.find((one) => `${path}/`.startsWith(`${withoutSlash(one.path)}/`));
    if (shown === mount) return { mount, path };
  }
  return null;
}

/**
 * Whether a path is still in that mount, by the nearest inode at or above it. This costs less than
 * the list of mounts.
 */
async function isShown(files: Cluster, { mount, path }: Place): Promise<boolean> {
  const top = withoutSlash(mount.path);
  for (let at = path; ; at = dirname(at)) {
    const status = await orNull(files.getStatus(at, AS_KNOWN));
    const below = withoutSlash(at).slice(top.length);
    if (status !== null) return withoutSlash(status.ufsPath) === withoutSlash(mount.ufsUri) + below;
    if (below === "") return false;
  }
}

/**
 * A location as fsspec names it in listings, without a slash at its end. Programs compare these
 * names with the directory that they have listed, and open them. Those in buckets and local folders
 * have no scheme, which `target_protocol` adds again.
 */
export function fsspecName(uri: string): string {
  const keepsScheme = /^(alluxio|\w*hdfs|https?):/i.test(uri);
  return withoutSlash(keepsScheme ? uri : uri.replace(/^[a-z0-9+.-]+:\/\//i, ""));
}

type Cluster = Pick<FileSystem, "getMountTable" | "getStatus">;

export class StorePaths {
  readonly #files: () => Promise<Cluster>;
  readonly #nowMs: () => number;
  #known: readonly MountPoint[] = [];
  #askedMs = Number.NEGATIVE_INFINITY;

  constructor(files: () => Promise<Cluster>, nowMs: () => number) {
    this.#files = files;
    this.#nowMs = nowMs;
  }

  /**
   * The path for a location in a store, an `alluxio://` URI, or a path.
   * @throws RockpoolError NOT_FOUND when no mount shows it
   */
  async pathOf(uri: string): Promise<string> {
    const location = canonicalLocation(uri);
    if (location.store.startsWith("alluxio://")) return `/${location.names.join("/")}`;
    if (!/^[a-z0-9+.-]+:/i.test(uri)) return withoutSlash(uri) || "/";
    const files = await this.#files();
    let place = this.#nowMs() - this.#askedMs > FRESH_MS ? null : placeOf(this.#known, location);
    if (place !== null && (await isShown(files, place))) return place.path;
    this.#known = await files.getMountTable();
    this.#askedMs = this.#nowMs();
    place = placeOf(this.#known, location);
    if (place !== null) return place.path;
    throw new RockpoolError(
      "NOT_FOUND",
      `${uri} is in no store that is mounted`,
      "Name a path of the cluster as alluxio://cluster/path, or mount the store: fs mount",
    );
  }
}
