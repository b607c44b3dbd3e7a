/**
 * The directories that have a quota, by their paths. Any master can use it.
 * @module
 */
import type { InodeId } from "../../../base/common/ids.ts";
import type { Path } from "../../../base/common/path.ts";
import type { Clock } from "../../../base/world/ports.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import { openFileOf } from "../../model/lease.ts";
import { folderQuotas, type Quota } from "../../model/quota.ts";

export type QuotaDirectory = { readonly id: InodeId; readonly path: Path; readonly quota: Quota };

const BATCH = 1000;
/** A renamed or removed directory is noticed after this time. */
const REUSED_MS = 1000;

export class QuotaDirectories {
  readonly #state: MasterState;
  readonly #clock: Pick<Clock, "monotonicMs">;
  #byPath: ReadonlyMap<string, QuotaDirectory> = new Map();
  #readAtMs = -Infinity;

  constructor(state: MasterState, clock: Pick<Clock, "monotonicMs">) {
    this.#state = state;
    this.#clock = clock;
    state.onCommands((commands) => {
      if (commands.some(({ kind }) => kind === "setCacheShare" || kind === "setFolderQuota"))
        this.#readAtMs = -Infinity;
    });
  }

  list(): readonly QuotaDirectory[] {
    return [...this.#known().values()];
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
