/**
 * Extended attributes. `user.color` on the mount is `color` in the cluster. Rockpool's own, which
 * begin with `rockpool.`, are not shown.
 * @module
 */

import type { Attributes } from "../../../client/file_system.ts";
import { FuseError } from "../kernel/errno.ts";
import type { OperationOf } from "../kernel/request.ts";
import type { Actor } from "./addressing.ts";
import type { Node } from "./nodes.ts";
import type { View } from "./view.ts";

const NAMESPACE = "user.";
const OWN = "rockpool.";
const MUST_BE_NEW = 1;
const MUST_EXIST = 2;

/** False for attributes of the system and of security modules. */
export function isSupportedXattr(name: string): boolean {
  return name.startsWith(NAMESPACE) && name !== NAMESPACE && !name.startsWith(NAMESPACE + OWN);
}

/** @throws FuseError EOPNOTSUPP */
function nameInCluster(name: string): string {
  if (!isSupportedXattr(name)) throw new FuseError("EOPNOTSUPP");
  return name.slice(NAMESPACE.length);
}

/** The masters would not recognize a change that the previous process may have made. */
function refuseResent({ unique }: Actor): void {
  if (unique < 0)
    throw new FuseError("EIO", new Error("The mount's process ended during the call"));
}

export class Xattrs {
  readonly #view: View;
  readonly #sendDeferred: (node: Node) => Promise<void>;

  /** @param sendDeferred gives the masters the mode and owner against which they check a change */
  constructor(view: View, sendDeferred: (node: Node) => Promise<void>) {
    this.#view = view;
    this.#sendDeferred = sendDeferred;
  }

  async #all(actor: Actor, node: Node): Promise<ReadonlyMap<string, Uint8Array>> {
    return (await this.#view.recent(actor, node)).status.xattr;
  }

  /** The names, each with a zero byte at its end. */
  async list(actor: Actor, node: Node): Promise<Uint8Array> {
    const names = [...(await this.#all(actor, node)).keys()].filter(
      (name) => !name.startsWith(OWN),
    );
    return Buffer.from(names.map((name) => `${NAMESPACE}${name}\0`).join(""));
  }

  /** @throws FuseError ENODATA */
  async get(actor: Actor, node: Node, name: string): Promise<Uint8Array> {
    const own = nameInCluster(name);
    const value = (await this.#all(actor, node)).get(own);
    if (value === undefined) throw new FuseError("ENODATA");
    return value;
  }

  async set(
    actor: Actor,
    node: Node,
    { name, value, flags }: OperationOf<"setXattr">,
  ): Promise<void> {
    const own = nameInCluster(name);
    refuseResent(actor);
    const xattr = new Map([[own, value]]);
    if (flags !== 0) {
      const isThere = (await this.#all(actor, node)).has(own);
      if (isThere && (flags & MUST_BE_NEW) !== 0) throw new FuseError("EEXIST");
      if (!isThere && (flags & MUST_EXIST) !== 0) throw new FuseError("ENODATA");
    }
    await this.#change(actor, node, { xattr });
  }

  /** @throws FuseError ENODATA */
  async remove(actor: Actor, node: Node, name: string): Promise<void> {
    const own = nameInCluster(name);
    refuseResent(actor);
    if (!(await this.#all(actor, node)).has(own)) throw new FuseError("ENODATA");
    await this.#change(actor, node, { removedXattr: [own] });
  }

  async #change(actor: Actor, node: Node, change: Attributes): Promise<void> {
    await this.#sendDeferred(node);
    await this.#view.address.byEither(actor, node, (files, path) =>
      files.setAttribute(path, change),
    );
    this.#view.changed(node);
  }
}
