/**
 * Eviction never takes the only copy of a block or a pinned one, and all space comes back.
 * @module
 */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { ORPHAN_GRACE_MS } from "../../../../src/daemon/master/parts.ts";
import { BLOCK_BYTES, bytesOf } from "../contract/content.ts";
import { typed } from "../contract/history.ts";
import { CHANGES, Tree } from "./tree.ts";
import { type Context, eventually, outcomeOf, type Workload, withFault } from "./workload.ts";

/** Workers report their blocks, and learn of pins, within this time. */
const HEARTBEAT_MS = 1200;
const DATA_CHANGES = {
  ...CHANGES,
  overwrite: 12,
  append: 8,
  patch: 6,
  link: 2,
  chmod: 0,
  label: 0,
};

export function pressure(context: Context): Workload {
  const { cluster, dice, note } = context;
  const files = cluster.auditor;
  const tree = new Tree(context);
  const fill = () => cluster.fillCaches().then(() => tree.readAll());
  const isCached = async (path: string) =>
    (await files.getStatus(path)).blocks.every(({ locations }) => locations.length > 0);

  /** Whatever has held them before, the blocks of a stored file give way to a writer. */
  async function displace(path: string): Promise<void> {
    await tree.persist(path);
    // The writer's last piece may need more than a short block frees.
    const blocks = (await files.getStatus(path)).blocks.filter(
      ({ lengthBytes }) => lengthBytes > BLOCK_BYTES / 2,
    );
    let attempt = 0;
    await eventually(`${path} is evicted`, async () => {
      await cluster.fillCaches(++attempt > 10 ? 1 / 32 : undefined);
      return blocks.every(({ id }) => cluster.filesOfBlock(id).length === 0);
    });
  }

  async function pin(path: string): Promise<void> {
    note(path);
    await tree.persist(path);
    await files.setAttribute(path, { isPinned: true });
    await sleep(HEARTBEAT_MS);
    await tree.read(path);
    await files.readFile(path);
    if (dice.chance(0.2)) await withFault(context, ["killWorker", "killLeader"]);
    const { blocks } = await files.getStatus(path);
    const held = () => blocks.filter(({ id }) => cluster.filesOfBlock(id).length > 0).length;
    const heldBefore = held();
    assert.equal(await outcomeOf(files.free(path)), "FAILED_PRECONDITION");
    await cluster.fillCaches();
    assert.ok(held() >= heldBefore, "a pinned block was evicted");
    await eventually("a pinned file is cached", () => isCached(path));
    await files.setAttribute(path, { isPinned: false });
    await displace(path);
  }

  /** Whether or not the masters agree, no data may be lost. */
  async function free(path: string): Promise<void> {
    if (dice.chance(0.5))
      note(path, await outcomeOf(files.free(path, { isForced: dice.chance(0.5) })));
    else await files.setAttribute(path, { ttlMs: 1, ttlAction: "FREE" });
    await sleep(HEARTBEAT_MS);
    await tree.read(path);
    await files.setAttribute(path, { ttlMs: -1 }); // it would end a later pin
  }

  async function fillDuringWrite(path: string): Promise<void> {
    const [content, writeType] = [dice.version([8]), dice.writeType("client1")];
    note(path, content, writeType);
    const out = await files.createFile(path, { ...typed(writeType), isOverwrite: true });
    out.write(bytesOf(content));
    await sleep(dice.pick([100, 100, 2 * HEARTBEAT_MS]));
    await cluster.fillCaches();
    await out.publish();
    tree.names.set(path, { content, isCacheOnly: writeType === "MUST_CACHE" });
  }

  /** Nothing gets persisted meanwhile, or no master answers the workers' questions. */
  async function fillDuringFault(): Promise<void> {
    const kind = dice.pick(["rejection", "killLeader", "pauseLeader", "killWorker"] as const);
    await tree.change(DATA_CHANGES);
    note(kind);
    cluster.inject({ kind, on: "ms", nth: 1, durationMs: kind === "killWorker" ? 1 : 3000 });
    for (const waitMs of [50, HEARTBEAT_MS, HEARTBEAT_MS])
      await sleep(waitMs).then(() => cluster.fillCaches());
    await cluster.heal();
    await tree.readAll();
  }

  return {
    start: () => tree.start(),
    steps: {
      change: [24, () => tree.change(DATA_CHANGES)],
      fill: [6, fill],
      fillDuringRead: [2, () => Promise.all([cluster.fillCaches(), tree.readAll()])],
      fillDuringWrite: [2, () => fillDuringWrite(tree.anyName())],
      fillDuringFault: [2, fillDuringFault],
      displace: [2, () => displace(tree.anyName())],
      pin: [1, () => pin(tree.anyName())],
      free: [2, () => free(tree.anyName())],
      wait: [3, () => sleep(dice.skewed(20, 4000))],
    },
    async finish() {
      await tree.finish();
      for (const path of tree.names.keys()) await tree.unlink(path);
      const areEmpty = async () =>
        (await files.workers()).every(({ usedBytes }) => usedBytes === 0);
      // Pages that are reported after their file's delete are orphans.
      await eventually("the caches are empty", areEmpty, ORPHAN_GRACE_MS + 10 * HEARTBEAT_MS);
    },
  };
}
