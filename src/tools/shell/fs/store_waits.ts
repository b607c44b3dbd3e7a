/**
 * Tells a user which under store a read waits for, once for each store.
 * @module
 */
import { isWithin, parsePath } from "../../../base/common/path.ts";
import { visible } from "../../../base/common/visible.ts";
import type { Console } from "../core/console.ts";
import { toldWhenSlow } from "../core/late_items.ts";
import type { Target } from "../core/paths.ts";

const LATE_MS = 5000;

export class StoreWaits {
  readonly #console: Pick<Console, "err" | "signal">;
  readonly #toldMounts = new Set<string>();

  constructor(console: Pick<Console, "err" | "signal">) {
    this.#console = console;
  }

  during<T>(target: Target, work: Promise<T>): Promise<T> {
    return toldWhenSlow(work, LATE_MS, () => this.#tellSoon(target));
  }

  /** Times the wait for each item, and not the consumer, which may be a pager. */
  async *each<T>(target: Target, items: AsyncIterable<T>): AsyncGenerator<T> {
    const arm = () => setTimeout(() => this.#tellSoon(target), LATE_MS);
    let timer = arm();
    try {
      for await (const item of items) {
        clearTimeout(timer);
        yield item;
        timer = arm();
      }
    } finally {
      clearTimeout(timer);
    }
  }

  #tellSoon(target: Target): void {
    this.#tell(target).catch(() => {}); // the read itself reports masters that fail
  }

  async #tell({ files, path }: Target): Promise<void> {
    const { signal } = this.#console;
    const known = await files
      .getStatus(path, { loadMetadata: "NEVER", syncIntervalMs: -1, signal })
      .catch(() => null);
    const isCached =
      known?.isDirectory === false && known.blocks.every(({ locations }) => locations.length > 0);
    if (isCached || known?.isPersisted === false) return;
    const [mount] = (await files.getMountTable({ signal }))
      .filter((one) => isWithin(parsePath(one.path), parsePath(path)))
      .sort((one, other) => other.path.length - one.path.length);
    if (mount === undefined || this.#toldMounts.has(mount.path)) return;
    this.#toldMounts.add(mount.path);
    const store = `${mount.ufsUri} (mounted at ${mount.path})`;
    this.#console.err(
      `Waiting for ${visible(path)} from the under store ${visible(store)} — Ctrl-C to stop\n`,
    );
  }
}
