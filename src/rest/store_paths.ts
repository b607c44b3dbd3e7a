/**
 * Paths of the cluster for locations in its under stores: `s3://bucket/dir/file` is below the mount
 * of `s3://bucket/dir`.
 * @module
 */
import type { MountPoint } from "../client/file_status.ts";
import { RockpoolError } from "../common/errors.ts";
import {
  type CanonicalLocation,
  canonicalLocation,
  isLocationWithin,
} from "../common/store_location.ts";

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

/**
 * A location as fsspec names it in listings, without a slash at its end. Programs compare these
 * names with the directory that they have listed, and open them. Those in buckets and local folders
 * have no scheme, which `target_protocol` adds again.
 */
export function fsspecName(uri: string): string {
  const keepsScheme = /^(alluxio|\w*hdfs|https?):/i.test(uri);
  return withoutSlash(keepsScheme ? uri : uri.replace(/^[a-z0-9+.-]+:\/\//i, ""));
}

export class StorePaths {
  readonly #mounts: () => Promise<readonly MountPoint[]>;
  readonly #nowMs: () => number;
  #known: readonly MountPoint[] = [];
  #askedMs = Number.NEGATIVE_INFINITY;

  constructor(mounts: () => Promise<readonly MountPoint[]>, nowMs: () => number) {
    this.#mounts = mounts;
    this.#nowMs = nowMs;
  }

  /**
   * The path for a location in a store, an `alluxio://` URI, or a path.
   * @throws RockpoolError NOT_FOUND when no mount holds it
   */
  async pathOf(uri: string): Promise<string> {
    const location = canonicalLocation(uri);
    if (location.store.startsWith("alluxio://")) return `/${location.names.join("/")}`;
    if (!/^[a-z0-9+.-]+:/i.test(uri)) return withoutSlash(uri) || "/";
    if (this.#nowMs() - this.#askedMs > FRESH_MS) {
      this.#known = await this.#mounts();
      this.#askedMs = this.#nowMs();
    }
    // A mount inside another one is the longer path.
    const paths = this.#known.flatMap((mount) => {
      const path = pathBelow(mount, location);
      return path === null ? [] : [{ path, rootLength: mount.ufsUri.length }];
    });
    const [best] = paths.sort((a, b) => b.rootLength - a.rootLength);
    if (best !== undefined) return best.path;
    throw new RockpoolError(
      "NOT_FOUND",
      `${uri} is in no store that is mounted`,
      "Name a path of the cluster as alluxio://cluster/path, or mount the store: fs mount",
    );
  }
}
