/**
 * Where the keys of a bucket are in the namespace.
 *
 * A bucket is the directory of its name. Without such a directory, it is the S3 bucket of that name
 * as far as that is mounted, so stored locations work with only the endpoint changed:
 *
 *     mount                                  bucket   key             path
 *     s3://lake/warehouse at /warehouse      lake     warehouse/t/f   /warehouse/t/f
 *
 * Upgraded clusters may have a directory for the keys outside the mounts. It has the extended
 * attribute `rockpool.s3.beside`, and unlike other directories leaves the mounted prefixes visible.
 * @module
 */

import { BoundedMap } from "../../base/common/bounded_map.ts";
import { ignoring } from "../../base/common/errors.ts";
import { canonicalLocation } from "../../base/common/store_location.ts";
import { sleep } from "../../base/world/waiting.ts";
import type { FileStatus } from "../../client/file_status.ts";
import type { FileSystem } from "../../client/file_system.ts";
import { AS_KNOWN, type StatusOptions } from "../../client/options.ts";
import { S3Error } from "./errors.ts";
import { compareKeys, type Listed, type ListingQuery, type Tree } from "./key_order.ts";
import { mergedPages, type Pages } from "./merged_pages.ts";
import { bucketPath, pathBelow } from "./names.ts";

/** The keys with a prefix, which is empty or ends with a slash. */
type Section = {
  readonly prefix: string;
  /** Their directory, without a final slash: "" is the root. */
  readonly root: string;
  /** Prefixes within it that are left out, since other locations are mounted there. */
  readonly hidden: readonly string[];
};

type Query = Omit<ListingQuery, "root">;
type ListDirectory = (query: ListingQuery) => AsyncIterable<readonly Listed[]>;
type StatusOfMount = (prefix: string) => Promise<FileStatus>;

const BESIDE_MOUNTS = "rockpool.s3.beside";

/** How long a gateway may miss a change of the mounts of a bucket that it serves. */
const TTL_MS = 1000;
/** Clocks of two gateways may run a little differently. */
const FORGOTTEN_MS = TTL_MS + 50;
const BUCKETS_MAX = 1000;

function contains({ prefix, hidden }: Section, key: string): boolean {
  return key.startsWith(prefix) && !hidden.some((one) => key.startsWith(one));
}

export class BucketLayout {
  /** In the order of their keys. They never overlap. */
  readonly #mounts: readonly Section[];
  /** The directory of the bucket's name, which has all other keys. */
  readonly #own: Section | null;
  readonly #sections: readonly Section[];

  private constructor(mounts: readonly Section[], own: Section | null) {
    this.#mounts = mounts;
    this.#own = own;
    this.#sections = own === null ? mounts : [own, ...mounts];
  }

  static ofDirectory(bucket: string): BucketLayout {
    return new BucketLayout([], null).withDirectory(bucket);
  }

  /** Null when no part of the bucket is mounted. */
  static ofMounts(
    bucket: string,
    mounts: readonly { readonly path: string; readonly ufsUri: string }[],
  ): BucketLayout | null {
    const sections = mounts.flatMap(({ path, ufsUri }) => {
      const { store, names } = canonicalLocation(ufsUri);
      if (store !== `s3://${bucket}`) return [];
      const prefix = names.map((name) => `${name}/`).join("");
      const root = path.replace(/\/$/, "");
      // A key that made a directory of the bucket's name would hide all others.
      const taken = [...mounts.map((other) => other.path), `/${bucket}`];
      const inner = taken.filter((other) => other !== path && other.startsWith(`${root}/`));
      return [
        { prefix, root, hidden: inner.map((other) => `${prefix}${other.slice(root.length + 1)}/`) },
      ];
    });
    sections.sort((a, b) => compareKeys(a.prefix, b.prefix));
    return sections.length === 0 ? null : new BucketLayout(sections, null);
  }

  withDirectory(bucket: string): BucketLayout {
    const hidden = this.#mounts.map(({ prefix }) => prefix);
    return new BucketLayout(this.#mounts, { prefix: "", root: bucketPath(bucket), hidden });
  }

  get mountCount(): number {
    return this.#mounts.length;
  }

  /** Whether the bucket has its name from a store. Its files then belong to other buckets, too. */
  get isMounted(): boolean {
    return this.mountCount > 0;
  }

  get hasDirectory(): boolean {
    return this.#own !== null;
  }

  /**
   * Whether the mounts can have a directory beside them. A whole bucket leaves it no keys. Below a
   * mount at the root, its objects would be in the same stored bucket under other keys.
   */
  get admitsDirectory(): boolean {
    return this.isMounted && this.#mounts.every(({ prefix, root }) => prefix !== "" && root !== "");
  }

  /** The directories that hold the bucket's objects and uploads. */
  get directories(): readonly string[] {
    return this.#sections.map(({ root }) => root || "/");
  }

  /** The directory whose attributes are the bucket's; with a key, those that apply to it. */
  directory(key = ""): string {
    return (this.#sectionOf(key) ?? this.#sections[0])?.root || "/";
  }

  /** The tree of one of the `directories`; in a mount, without the mounts of other locations. */
  pruned(root: string, tree: Tree): Tree {
    if (root === this.#own?.root) return tree;
    return {
      ...tree,
      async *children(path, startAfter) {
        for await (const page of tree.children(path, startAfter))
          yield page.filter(({ isMountPoint }) => !isMountPoint);
      },
      child: (path, name) =>
        tree.child(path, name).then((one) => (one?.isMountPoint === true ? null : one)),
    };
  }

  /** A mounted prefix shows as a directory object, so it exists even while it is empty. */
  isMountPoint(key: string): boolean {
    return key !== "" && this.#sections.some(({ prefix }) => prefix === key);
  }

  /** For comparisons: unchecked, and with the key's final slash. Null outside the mounts. */
  pathOf(key: string): string | null {
    const section = this.#sectionOf(key);
    return section === undefined ? null : `${section.root}/${key.slice(section.prefix.length)}`;
  }

  /** Whether a key names a mounted prefix or one above it. Those cannot be made or removed. */
  isAboveObjects(key: string): boolean {
    const directory = key.endsWith("/") ? key : `${key}/`;
    return this.#sections.some(({ prefix }) => prefix.startsWith(directory));
  }

  /** @throws S3Error AccessDenied outside the mounts, and as `namesOfKey` */
  place(key: string): { readonly root: string; readonly path: string } {
    const section = this.#sectionOf(key);
    if (section === undefined || this.isAboveObjects(key)) throw this.#notMounted();
    return { root: section.root, path: pathBelow(section.root, key.slice(section.prefix.length)) };
  }

  /** Joins the listings of the sections. @throws S3Error AccessDenied outside the mounts */
  list(query: Query, listDirectory: ListDirectory, statusOfMount: StatusOfMount): Pages {
    const mounts = this.#mounts.filter(
      (section) => contains(section, query.prefix) || section.prefix.startsWith(query.prefix),
    );
    const mounted = this.#listMounts(mounts, query, listDirectory, statusOfMount);
    if (this.#own === null || !contains(this.#own, query.prefix)) {
      if (mounts.length === 0) throw this.#notMounted();
      return mounted;
    }
    const own = this.#listOwn(this.#own, query, listDirectory);
    return mounts.length === 0 ? own : mergedPages(own, mounted);
  }

  async *#listOwn(own: Section, query: Query, listDirectory: ListDirectory): Pages {
    for await (const page of listDirectory({ ...query, root: own.root }))
      yield this.isMounted ? page.filter(({ key }) => contains(own, key)) : page;
  }

  async *#listMounts(
    sections: readonly Section[],
    query: Query,
    listDirectory: ListDirectory,
    statusOfMount: StatusOfMount,
  ): Pages {
    const { prefix: wanted, delimiter } = query;
    let { after } = query;
    for (const { prefix, root } of sections) {
      const end = delimiter === "" ? -1 : prefix.indexOf(delimiter, wanted.length);
      if (end >= 0) {
        const key = prefix.slice(0, end + delimiter.length);
        if (compareKeys(key, after) <= 0) continue;
        after = key;
        yield [{ kind: "prefix", key }];
      } else if (after.startsWith(prefix) || compareKeys(after, prefix) < 0) {
        if (prefix.startsWith(wanted) && compareKeys(prefix, after) > 0)
          yield [{ kind: "object", key: prefix, status: await statusOfMount(prefix) }];
        const within = (key: string) => (key.startsWith(prefix) ? key.slice(prefix.length) : "");
        for await (const page of listDirectory({
          root,
          delimiter,
          prefix: within(wanted),
          after: within(after),
        }))
          yield prefix === "" ? page : page.map((one) => ({ ...one, key: prefix + one.key }));
      }
    }
  }

  #sectionOf(key: string): Section | undefined {
    return this.#sections.find((section) => contains(section, key));
  }

  /** Not NoSuchKey or an empty listing: the store may well have objects there. */
  #notMounted(): S3Error {
    const prefixes = this.#mounts.map(({ prefix }) => `"${prefix}"`).join(", ");
    return new S3Error(
      "AccessDenied",
      `Of this bucket, only these prefixes are served, without other mounts in them: ${prefixes}`,
    );
  }
}

/** Finds layouts, and remembers those of existing buckets for a moment. */
export class BucketLayouts {
  readonly #known = new BoundedMap<
    string,
    { readonly layout: BucketLayout; readonly untilMs: number }
  >(BUCKETS_MAX);

  async of(files: FileSystem, bucket: string): Promise<BucketLayout> {
    const nowMs = performance.now();
    const known = this.#known.get(bucket);
    if (known !== undefined && nowMs < known.untilMs) return known.layout;
    const layout = await findLayout(files, bucket, {});
    if (layout !== null) this.#known.set(bucket, { layout, untilMs: nowMs + TTL_MS });
    return layout ?? BucketLayout.ofDirectory(bucket);
  }

  /** Asks no store, and so may miss a directory that was never loaded. */
  async asKnown(files: FileSystem, bucket: string): Promise<BucketLayout> {
    return (await findLayout(files, bucket, AS_KNOWN)) ?? BucketLayout.ofDirectory(bucket);
  }
}

/** To be awaited after a mounted bucket has lost its directory. */
export async function layoutForgottenByAll(): Promise<void> {
  await sleep(FORGOTTEN_MS);
}

async function findLayout(
  files: FileSystem,
  bucket: string,
  freshness: StatusOptions,
): Promise<BucketLayout | null> {
  const own = BucketLayout.ofDirectory(bucket);
  const find = async (options: StatusOptions) => {
    const status = await files
      .getStatus(own.directory(), options)
      .catch(ignoring("NOT_FOUND", "INVALID_ARGUMENT"));
    return status?.isDirectory === true ? status : null;
  };
  if (bucket.includes(":")) return own;
  const known = await find(AS_KNOWN);
  if (known !== null && !known.xattr.has(BESIDE_MOUNTS)) return own;
  const mounted = BucketLayout.ofMounts(bucket, await files.getMountTable({ hasSpace: false }));
  if (mounted === null) return known && own;
  const directory = known ?? (await find(freshness));
  if (directory === null) return mounted;
  const isBeside = directory.xattr.has(BESIDE_MOUNTS) && mounted.admitsDirectory;
  return isBeside ? mounted.withDirectory(bucket) : own;
}
