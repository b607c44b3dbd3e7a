/**
 * The directories that have a quota, by their paths. Any master can use it.
 * @module
 */

import { ACCOUNTED_MAX, type StoreTree } from "../../../base/common/directory_costs.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import type { Path } from "../../../base/common/path.ts";
import type { Clock } from "../../../base/world/ports.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import type { Command } from "../../model/command.ts";
import { openFileOf } from "../../model/lease.ts";
import { folderQuotas, type Quota } from "../../model/quota.ts";

export type QuotaDirectory = { readonly id: InodeId; readonly path: Path; readonly quota: Quota };

const BATCH = 1000;
/** A renamed or removed directory is noticed after this time. */
const REUSED_MS = 1000;

export const setsFolderQuota = ({ kind }: Command) =>
  kind === "setCacheShare" || kind === "setFolderQuota";

export class QuotaDirectories {
  readonly #state: MasterState;
  readonly #clock: Pick<Clock, "monotonicMs">;
  #byPath: ReadonlyMap<string, QuotaDirectory> = new Map();
  #readAtMs = -Infinity;

  constructor(state: MasterState, clock: Pick<Clock, "monotonicMs">) {
    this.#state = state;
    this.#clock = clock;
    state.onCommands((commands) => {
      if (commands.some(setsFolderQuota)) this.#readAtMs = -Infinity;
    });
  }

  list(): readonly QuotaDirectory[] {
    return [...this.#known().values()];
  }

  /** Those whose costs are counted. */
  accounted(): readonly QuotaDirectory[] {
    const all = this.list();
    const withShares = all.filter(({ quota }) => quota.cacheBytes !== undefined);
    return [...new Set([...withShares, ...all])].slice(0, ACCOUNTED_MAX);
  }

  /** Where the files of the accounted directories are stored, also in mounts below them. */
  storeTrees(): readonly StoreTree[] {
    const accounted = this.accounted();
    if (accounted.length === 0) return [];
    const mounts = this.#state.view.mounts();
    const tops = new Set([...accounted, ...mounts.rows].map(({ path }) => path));
    const isAccounted = new Set(accounted);
    return [...tops].flatMap((top) => {
      const owner = this.above(top).find((directory) => isAccounted.has(directory));
      if (owner === undefined) return [];
      const { mount, ufsPath } = mounts.resolve(top as Path); // a mount's path is valid
      return [{ directoryId: owner.id, store: mount.ufsUri, path: pathWithinStore(ufsPath) }];
    });
  }

  /** Those at and above a path, the nearest first. */
  above(path: string): readonly QuotaDirectory[] {
    const known = this.#known();
    if (known.size === 0) return [];
    const paths = path === "/" ? [] : [path];
    for (let end = path.lastIndexOf("/"); end > 0; end = path.lastIndexOf("/", end - 1))
      paths.push(path.slice(0, end));
    return [...paths, "/"].flatMap((one) => known.get(one) ?? []);
  }

  /** The path that a file has, or will get when it is complete. */
  pathOfFile(fileId: InodeId): Path | null {
    const { view } = this.#state;
    return openFileOf(view, fileId)?.path ?? view.pathOf(view.currentId(fileId));
  }

  #known(): ReadonlyMap<string, QuotaDirectory> {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#readAtMs < REUSED_MS) return this.#byPath;
    this.#byPath = new Map(this.#read().map((directory) => [directory.path, directory]));
    this.#readAtMs = nowMs;
    return this.#byPath;
  }

  *#read(): Generator<QuotaDirectory> {
    const { view } = this.#state;
    if (!this.#state.hasQuotas() || view.restoring() !== null) return;
    for (let after: InodeId | null = null; ;) {
      const rows = folderQuotas(view.rows, after, BATCH);
      for (const { id, quota } of rows) {
        const path = view.pathOf(id);
        if (path !== null) yield { id, path, quota };
        after = id;
      }
      if (rows.length < BATCH) return;
    }
  }
}
