/**
 * A mount walks a new tree of the store and gives up half way, so it has leased directories that it
 * never reaches. No first listing is older than a window, and none after the walk uses one.
 * @module
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { WALK_STEP_MS } from "../../../../src/base/common/limits.ts";
import { orNull } from "../../../../src/base/common/or_null.ts";
import { WINDOW_TTL_MS } from "../../../../src/master/leader/sync/tree_walks.ts";
import { bytesOf } from "../contract/content.ts";
import { ROOT } from "../contract/history.ts";
import type { Reader } from "./hosts.ts";
import { type Context, withFault } from "./workload.ts";

const TOP = `${ROOT}/tree`;
const DIRECTORIES = Array.from({ length: 32 }, (_, at) => `${TOP}/${10 + at}`);

export async function walkTree(context: Context, walker: Reader, other: Reader): Promise<void> {
  const { cluster, dice } = context;
  const { store, auditor } = cluster;
  const reachedCount = 8 + dice.below(16);
  /** From when each directory must show the file "new". */
  const dueMs = new Map<string, number>();
  const check = async (reader: Reader, directory: string) => {
    const isDue = performance.now() >= (dueMs.get(directory) ?? Infinity);
    const names = await reader.list(directory);
    cluster.note(`${directory} has ${names}`);
    assert.deepEqual(names, isDue || names.length > 1 ? ["a", "new"] : ["a"], directory);
  };
  const add = async (directory: string, isExternal: boolean) => {
    const [path, content] = [`${directory}/new`, dice.version([1])];
    if (dueMs.has(directory)) return;
    if (isExternal) store.set(path, content);
    else await auditor.writeFile(path, bytesOf(content), { writeType: "THROUGH" });
    dueMs.set(directory, performance.now() + (isExternal ? WINDOW_TTL_MS : 0));
  };
  const disturbances = [
    (directory: string) => add(directory, true),
    (directory: string) => add(directory, false),
    (directory: string) => orNull(auditor.delete(`${directory}/a`, { isAlluxioOnly: true })),
    () => sleep(dice.below(WALK_STEP_MS)),
  ];

  for (const directory of DIRECTORIES) store.set(`${directory}/a`, dice.version([1]));
  await auditor.getStatus(TOP, { loadMetadata: "ALWAYS" });
  const walk = async () => {
    await walker.list(TOP);
    for (const [at, directory] of DIRECTORIES.slice(0, reachedCount).entries()) {
      if (dice.chance(0.2)) await dice.pick(disturbances)(dice.pick(DIRECTORIES.slice(at, at + 4)));
      await check(walker, directory);
    }
  };
  await (dice.chance(0.2) ? withFault(context, ["killLeader", "resetLeader"], walk) : walk());

  await sleep(2 * WALK_STEP_MS);
  for (const directory of DIRECTORIES.slice(reachedCount, reachedCount + 4)) {
    await add(directory, true);
    dueMs.set(directory, 0);
    await check(dice.pick([walker, other]), directory);
  }
}
