/**
 * Ends a master whose root store is not the configured one, or cannot be changed safely.
 *
 * The journal names the root's store for good. A master that went on with another configuration
 * would write and delete where its operator does not expect it. Standbys end as well, so that a
 * rolling restart stops at the first one.
 * @module
 */
import { basename, dirname } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { EXIT, isRockpoolError } from "../../base/common/errors.ts";
import { ROOT_PATH } from "../../base/common/path.ts";
import { canonicalLocation } from "../../base/common/store_location.ts";
import { rootUnderStore } from "../../base/conf/cluster.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import type { MountRow } from "../../master/model/inode.ts";
import type { NamespaceView } from "../../master/model/inode_tree.ts";
import { isSameFolder } from "../../tools/local/place.ts";
import { localFolders } from "../../tools/local/state_folders.ts";
import type { MountedUfs } from "../../ufs/ufs_uri.ts";
import type { DaemonContext } from "../daemon.ts";

/** Pause before a store that gave no answer is asked again. */
const ASK_AGAIN_MS = 60_000;

/** Also for a folder that is yet to be made. */
function isSamePlace(one: string, other: string): boolean {
  if (isSameFolder(one, other)) return true;
  return basename(one) === basename(other) && isSamePlace(dirname(one), dirname(other));
}

/** Whether two locations differ only in spelling, or by links and bind mounts. */
export function isSameStore(one: string, other: string): boolean {
  if (isDeepStrictEqual(canonicalLocation(one), canonicalLocation(other))) return true;
  const [first, second] = [...localFolders(one), ...localFolders(other)];
  return first !== undefined && second !== undefined && isSamePlace(first, second);
}

type Context = Pick<DaemonContext, "configuration" | "fatal" | "world">;

export class RootStore {
  readonly #context: Context;
  readonly #open: MountedUfs;
  #sameUri: string | null = null;
  /** Why the store cannot be changed safely; null while no reason is known. */
  #flaw: string | null = null;
  #askAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context, open: MountedUfs) {
    this.#context = context;
    this.#open = open;
  }

  /** Called again and again, and before this master works as the leader. */
  check(view: NamespaceView): void {
    if (this.#context.world.clock.monotonicMs() >= this.#askAtMs) void this.#askStore();
    if (view.restoring() !== null || !view.isInitialized()) return;
    const root = view.mounts().resolve(ROOT_PATH).mount;
    if (root.ufsUri !== this.#sameUri) this.#compare(root.ufsUri);
    if (this.#flaw !== null && this.#isWritten(root))
      this.#context.fatal(EXIT.usage, `The root store is unsuitable: ${this.#flaw}`, {
        remedy: `Set ${MasterKeys.rootReadonly.key}=true, or format the masters for another store`,
      });
  }

  #compare(journaledUri: string): void {
    const { configuration, fatal } = this.#context;
    const { key } = MasterKeys.rootUfs;
    const configuredUri = rootUnderStore(configuration);
    if (isSameStore(configuredUri, journaledUri)) this.#sameUri = journaledUri;
    else
      fatal(
        EXIT.usage,
        `The root store of this cluster is ${journaledUri}, but ${key} is ${configuredUri}`,
        {
          remedy: `Set it to ${journaledUri}. To use the other store, mount it with \`fs mount\`, or format the masters for a new cluster`,
        },
      );
  }

  #isWritten(root: MountRow): boolean {
    const { configuration } = this.#context;
    const { rootReadonly } = MasterKeys;
    return !(configuration.isSet(rootReadonly) ? configuration.get(rootReadonly) : root.isReadOnly);
  }

  /** The check that `fs mount` makes of other stores. It handles their errors. */
  async #askStore(): Promise<void> {
    const { configuration, world } = this.#context;
    this.#askAtMs = Number.POSITIVE_INFINITY;
    try {
      const store = this.#open(rootUnderStore(configuration), null);
      await store.capabilities.objects?.requireSafeChanges();
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      if (error.reason === "UNSUITABLE_STORE") this.#flaw = error.message;
      else this.#askAtMs = world.clock.monotonicMs() + ASK_AGAIN_MS;
    }
  }
}
