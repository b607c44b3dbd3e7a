/**
 * Decides which entries of a bucket's listing are children of a directory. Pure.
 *
 * - An empty object gives way to a directory of its name. EMR's `NAME_$folder$` is not listed.
 * - What no path can reach is listed under a name with a slash, so that the masters report it:
 *   `d/` beside an object `d` with bytes, `/` for an empty name, and `./` for bytes in the marker.
 * @module
 */
import { TEMPORARY_PREFIX } from "../under_file_system.ts";
import type { ListedKey, S3ListedObject } from "./s3_listing.ts";

/** `object` is null for a directory. */
export type Child = { readonly name: string; readonly object: S3ListedObject | null };

type Sized = Pick<S3ListedObject, "lengthBytes">;

export const FOLDER_SUFFIX = "_$folder$";

export function isEmrMarker(key: string, { lengthBytes }: Sized): boolean {
  return lengthBytes === 0 && key.endsWith(FOLDER_SUFFIX);
}

/** One directory, whose listing may come in pages. */
export class BucketChildren {
  readonly #prefix: string;
  /** The children of earlier pages whose names may come again. */
  #earlier = new Map<string, Child>();
  /** Empty objects that wait until it is known whether a directory has their name. */
  #held: Child[] = [];

  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  /**
   * @param open the names whose directories a later page may show; null if the store has no order
   */
  take(
    objects: readonly ListedKey[],
    directories: readonly string[],
    open: readonly string[] | null,
  ): Child[] {
    const children = new Map(this.#held.map((child) => [child.name, child]));
    const add = (child: Child) => {
      const { name, object } = child;
      const twin = children.get(name) ?? this.#earlier.get(name);
      const givesWay = object === null && children.get(name)?.object?.lengthBytes === 0;
      if (twin === undefined || givesWay || (twin.object === null) === (object === null))
        children.set(name, child);
      else if (object?.lengthBytes !== 0) children.set(`${name}/`, { name: `${name}/`, object });
    };
    for (const object of objects) {
      const name = object.key.slice(this.#prefix.length);
      const isMarker = name === "" ? object.lengthBytes === 0 : isEmrMarker(name, object);
      if (!isMarker) add({ name: name || "./", object });
    }
    for (const name of directories) add({ name: name || "/", object: null });
    this.#carryOver(children, open);
    return [...children.values()].filter(({ name }) => !name.startsWith(TEMPORARY_PREFIX));
  }

  #carryOver(children: Map<string, Child>, open: readonly string[] | null): void {
    this.#held = [];
    if (open === null) {
      for (const [name, child] of children) this.#earlier.set(name, child);
      return;
    }
    const known = open.flatMap((name) => children.get(name) ?? this.#earlier.get(name) ?? []);
    this.#held = known.filter(({ name }) => children.get(name)?.object?.lengthBytes === 0);
    for (const { name } of this.#held) children.delete(name);
    this.#earlier = new Map(known.map((child) => [child.name, child]));
    for (const { name } of this.#held) this.#earlier.delete(name);
  }
}
