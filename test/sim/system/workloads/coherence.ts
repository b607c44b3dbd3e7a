/**
 * Cache leases and open files. No client uses a status that an acknowledged change has outdated,
 * even if it is cut off, and a file that is open in a session outlives its name.
 * @module
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { FileStatus } from "../../../../src/client/file_system.ts";
import { ABSENT, bytesOf, contentOf } from "../contract/content.ts";
import { ROOT } from "../contract/history.ts";
import { CHANGES, Tree } from "./tree.ts";
import { type Context, Remote, type Workload, withFault } from "./workload.ts";

/** Longer than the masters keep a removed block that no session reports. */
const REMOVAL_MS = 7000;
/** A sync is a read, whose answer does not wait for recalls. */
const ACKNOWLEDGED = { ...CHANGES, replaceInStore: 0 };

export function coherence(context: Context): Workload {
  const { cluster, dice, note } = context;
  const tree = new Tree(context);
  const open = new Set<FileStatus>();
  const watchers = ["watcher1", "watcher2"].map(
    (host) =>
      new Remote(host, async () => {
        const files = await cluster.connect();
        const openFiles = () => (host === "watcher1" ? open : []);
        return { files, session: await files.sessions.open({ label: host, openFiles }) };
      }),
  );

  function stateAt(path: string): string {
    const file = tree.names.get(path);
    return String(file && [file.content, file.mode, file.label, tree.namesOf(file).length]);
  }

  /** Caches a status. @returns a check that it counts as current only while it is */
  async function cache(watcher: (typeof watchers)[number], path: string) {
    const state = stateAt(path);
    const watch = await watcher.run(async ({ files, session }) => {
      await session.isCurrent(path, session.watch(1000)); // takes a lease and the pending recalls
      const wanted = session.watch(dice.pick([500, 20_000, 20_000]));
      await files.getStatus(path, { watch: wanted });
      return wanted;
    });
    return async () => {
      const isCurrent = await watcher.run(({ session }) => session.isCurrent(path, watch));
      assert.ok(!isCurrent || stateAt(path) === state, `a client uses an outdated ${path}`);
    };
  }

  async function changeWatched(disturb: () => Promise<unknown> | undefined): Promise<void> {
    const checks = await Promise.all(
      [...tree.names.keys()].map((path) => cache(dice.pick(watchers), path)),
    );
    await disturb();
    for (let left = dice.pick([1, 2]); left > 0; left--) {
      await tree.change(ACKNOWLEDGED);
      await Promise.all(checks.map((check) => check()));
    }
  }

  function isolate(): undefined {
    for (const watcher of watchers) watcher.isolate(dice.pick([60, 400]));
  }

  async function readOnMount(path: string): Promise<void> {
    const result = await cluster.perform("mount1", { kind: "read", path });
    assert.deepEqual(result, { outcome: "ok", seen: [tree.names.get(path)?.content ?? ABSENT] });
  }

  async function changeMounted(path: string): Promise<void> {
    note(path);
    await readOnMount(path);
    await tree.change(ACKNOWLEDGED, dice.pick(tree.namesOf(tree.fileAt(path))));
    await readOnMount(path);
  }

  async function outliveName(): Promise<void> {
    const [files, path, content] = [cluster.auditor, `${ROOT}/open`, dice.version()];
    await files.writeFile(path, bytesOf(content), { writeType: "MUST_CACHE" });
    const status = await files.getStatus(path);
    open.add(status);
    await files.delete(path);
    if (dice.chance(0.4)) await withFault(context, ["killLeader"]);
    await sleep(REMOVAL_MS);
    assert.equal(contentOf(await files.openKnown(status).readAt(0, status.lengthBytes)), content);
    open.delete(status);
  }

  return {
    start: () => tree.start(),
    steps: {
      changeWatched: [10, () => changeWatched(() => sleep(dice.skewed(0, 1500)))],
      changeIsolated: [16, () => changeWatched(isolate)],
      changeAfterFault: [1, () => changeWatched(() => withFault(context, ["killLeader"]))],
      changeMounted: [12, () => changeMounted(tree.anyName())],
      outliveName: [1, outliveName],
    },
    finish: () => tree.finish(),
  };
}
