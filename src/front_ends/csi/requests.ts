/**
 * Checks and conventions that the controller and the node service share.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { type Path, parsePath } from "../../base/common/path.ts";
import type { VolumeCapability } from "../../network/proto/gen/csi.ts";
import type { Method, ServiceTable } from "../../network/rpc/service.ts";

/** Begins the id of a provisioned volume, and is followed by its path. */
export const PROVISIONED = "provisioned:";
export const NO_BLOCK_DEVICES = "Rockpool has no block devices";

/** The permissions of the socket decide who may call. */
export function serviceOf(
  { name }: { readonly name: string },
  methods: readonly Method[],
): ServiceTable {
  return { name, isAuthenticated: false, methods };
}

export function capabilitiesOf(types: Readonly<Record<string, number>>) {
  return { capabilities: Object.values(types).map((type) => ({ service: { type } })) };
}

/** @throws RockpoolError INVALID_ARGUMENT */
export function required<T>(value: T | undefined, name: string): T {
  if (value === undefined || value === "")
    throw new RockpoolError("INVALID_ARGUMENT", `The request has no ${name}`);
  return value;
}

/** @returns the mount options. @throws RockpoolError INVALID_ARGUMENT */
export function requireFileSystem(capability: VolumeCapability | undefined): readonly string[] {
  const { mount } = required(capability, "volume capability");
  if (mount === undefined)
    throw new RockpoolError("INVALID_ARGUMENT", `${NO_BLOCK_DEVICES}: use volumeMode Filesystem`);
  return mount.mountFlags;
}

/** Kubernetes adds names of its own, which have a slash. @throws RockpoolError INVALID_ARGUMENT */
export function requireKnown(
  given: ReadonlyMap<string, string>,
  known: readonly string[],
  kind: string,
): void {
  const unknown = [...given.keys()].find((name) => !known.includes(name) && !name.includes("/"));
  if (unknown !== undefined)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `Unknown ${kind} "${unknown}": there are ${known.join(", ")}`,
    );
}

/** The directory of a volume. @throws RockpoolError NOT_FOUND */
export function pathOfVolume(volumeId: string, attributes?: ReadonlyMap<string, string>): Path {
  const path = volumeId.startsWith(PROVISIONED)
    ? volumeId.slice(PROVISIONED.length)
    : attributes?.get("path");
  if (path === undefined)
    throw new RockpoolError(
      "NOT_FOUND",
      `Volume ${volumeId} names no directory: set volumeAttributes.path`,
    );
  return parsePath(path);
}

/** Callers repeat a call that has timed out, while the first one may still run. */
export class VolumeLocks {
  readonly #busy = new Set<string>();

  /** @throws RockpoolError ABORTED, after which the caller tries again */
  async run<T>(key: string, work: () => Promise<T>): Promise<T> {
    if (this.#busy.has(key))
      throw new RockpoolError("ABORTED", `Another operation on ${key} is under way`);
    this.#busy.add(key);
    try {
      return await work();
    } finally {
      this.#busy.delete(key);
    }
  }
}
