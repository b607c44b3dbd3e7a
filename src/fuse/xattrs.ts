/**
 * Extended attributes. `user.color` on the mount is `color` in the cluster. Rockpool's own, which
 * begin with `rockpool.`, are not shown.
 * @module
 */
import { FuseError } from "./errno.ts";
import type { Node } from "./nodes.ts";
import type { Caller } from "./request.ts";
import type { View } from "./view.ts";

const NAMESPACE = "user.";
const OWN = "rockpool.";
const MUST_BE_NEW = 1;
const MUST_EXIST = 2;

/** @throws FuseError EOPNOTSUPP for attributes of the system and of security modules */
function nameInCluster(name: string): string {
  const own = name.slice(NAMESPACE.length);
  if (!name.startsWith(NAMESPACE) || own === "" || own.startsWith(OWN))
    throw new FuseError("EOPNOTSUPP");
  return own;
}

export class Xattrs {
  readonly #view: View;

  constructor(view: View) {
    this.#view = view;
  }

  async #all(node: Node, caller: Caller): Promise<ReadonlyMap<string, Uint8Array>> {
    return (await this.#view.statusOf(node, caller)).xattr;
  }

  /** The names, each with a zero byte at its end. */
  async list(node: Node, caller: Caller): Promise<Uint8Array> {
    const names = [...(await this.#all(node, caller)).keys()].filter(
      (name) => !name.startsWith(OWN),
    );
    return Buffer.from(names.map((name) => `${NAMESPACE}${name}\0`).join(""));
  }

  /**
   * @throws FuseError ENODATA; EOPNOTSUPP for attributes of the system, after which programs such
   * as ls no longer ask each file for them
   */
  async get(node: Node, name: string, caller: Caller): Promise<Uint8Array> {
    const value = (await this.#all(node, caller)).get(nameInCluster(name));
    if (value === undefined) throw new FuseError("ENODATA");
    return value;
  }

  /** @param flags of setxattr(2) */
  async set(
    node: Node,
    {
      name,
      value,
      flags,
    }: { readonly name: string; readonly value: Uint8Array; readonly flags: number },
    caller: Caller,
  ): Promise<void> {
    const own = nameInCluster(name);
    const xattr = new Map([[own, Buffer.from(value)]]);
    if (flags !== 0) {
      const isThere = (await this.#all(node, caller)).has(own);
      if (isThere && (flags & MUST_BE_NEW) !== 0) throw new FuseError("EEXIST");
      if (!isThere && (flags & MUST_EXIST) !== 0) throw new FuseError("ENODATA");
    }
    await this.#change(node, { xattr }, caller);
  }

  /** @throws FuseError ENODATA */
  async remove(node: Node, name: string, caller: Caller): Promise<void> {
    const own = nameInCluster(name);
    if (!(await this.#all(node, caller)).has(own)) throw new FuseError("ENODATA");
    await this.#change(node, { removedXattr: [own] }, caller);
  }

  async #change(
    node: Node,
    change: { xattr?: ReadonlyMap<string, Uint8Array>; removedXattr?: readonly string[] },
    caller: Caller,
  ): Promise<void> {
    await node.betweenCommits(() =>
      this.#view.as(caller, (files) => this.#view.places.setAttribute(node, files, change)),
    );
    this.#view.changed(node);
  }
}
