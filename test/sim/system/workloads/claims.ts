/**
 * Races for a name, as for a lock file or the next version of a table's log. Exactly one exclusive
 * create wins, and its file stays: while recalls delay its answer, and for as long as it is open.
 * @module
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { LEFT_MS } from "../../../../src/master/leader/writes/lease_keeper.ts";
import { bytesOf, type Content, contentOf } from "../contract/content.ts";
import { awaitsStore, ROOT, type User } from "../contract/history.ts";
import { AGES_MS } from "../deployments.ts";
import {
  type Context,
  eventually,
  outcomeOf,
  Remote,
  type Workload,
  withFault,
} from "./workload.ts";

const CLIENTS: readonly User[] = ["client1", "client2", "java1", "java2"];
const USERS: readonly User[] = [...CLIENTS, "mount1", "mount2", "s3"];
const DIRECTORY = `${ROOT}/claims`;

export function claims(context: Context): Workload {
  const { cluster, dice, note } = context;
  const files = cluster.auditor;
  const observer = new Remote("observer", () => cluster.mount());
  let count = 0;

  /** Answers to changes then wait until the observer confirms their recall, or its lease ends. */
  async function observe(): Promise<void> {
    await observer.run((kernel) => kernel.list(DIRECTORY).then(() => kernel.list(DIRECTORY)));
    if (dice.chance(0.6)) observer.isolate(dice.pick([30, 400]));
  }

  function creation(user: User, path: string) {
    const fixed = { mode: "create", aborts: false, waitMs: 0, content: dice.version() } as const;
    return { ...dice.write(user, path), ...fixed };
  }

  /** @returns the write, if it has won */
  async function claim(user: User, path: string) {
    const write = creation(user, path);
    await sleep(dice.below(dice.pick([5, 60])));
    const { outcome, error } = await cluster.perform(user, write);
    note(user, outcome);
    if (outcome === "ok") return [write];
    assert.match(String(error), /EXIST|^(409|412)/, `${user} loses in another way: ${error}`);
    return [];
  }

  async function race(path: string, among: readonly User[]) {
    const users = dice.shuffled(among).slice(0, dice.pick([2, 4]));
    return (await Promise.all(users.map((user) => claim(user, path)))).flat();
  }

  async function release(path: string, content: Content, isStored: boolean): Promise<void> {
    assert.equal(contentOf(await files.readFile(path)), content);
    if (isStored)
      await eventually("it is stored", () => cluster.store.contents([path]).get(path) === content);
    await files.delete(path);
  }

  /** A new name, or the one that was just released. */
  const nextPath = () => `${DIRECTORY}/${dice.chance(0.5) ? ++count : count}`;

  async function raceForFree(path: string, among = USERS): Promise<void> {
    await observe();
    const [winner, ...others] = await race(path, among);
    assert.ok(winner !== undefined && others.length === 0, "not exactly one create wins");
    if (awaitsStore(winner.writeType))
      assert.equal(cluster.store.contents([path]).get(path), winner.content);
    await release(path, winner.content, winner.writeType !== "MUST_CACHE" && dice.chance(0.5));
  }

  async function raceForHeld(path: string): Promise<void> {
    const content = dice.version();
    await observe();
    const out = await files.createFile(path);
    if (dice.chance(0.4)) await withFault(context, ["killLeader", "resetLeader"]);
    await (dice.chance(0.5)
      ? sleep(LEFT_MS * dice.between(0, 1.5))
      : cluster.age(dice.pick(AGES_MS)));
    assert.deepEqual(await race(path, USERS), [], "a create takes the name of an open file");
    out.write(bytesOf(content));
    await out.publish().finally(() => out.destroy());
    await release(path, content, true);
  }

  /** Alluxio's client makes no call while it fills a block, and a mount commits early. */
  async function raceForSlow(path: string): Promise<void> {
    const holder = dice.pick(["java1", "java2", "mount1"] as const);
    const write = { ...creation(holder, path), openMs: 1.4 * LEFT_MS };
    const rivals = sleep(1.2 * LEFT_MS).then(() =>
      race(
        path,
        USERS.filter((user) => user !== holder),
      ),
    );
    assert.deepEqual(await Promise.all([cluster.perform(holder, write), rivals]), [
      { outcome: "ok" },
      [],
    ]);
    await release(path, write.content, false);
  }

  /** Only clients take over the name of a dead writer. A mount finds its file, and sends no create. */
  async function raceForAbandoned(path: string): Promise<void> {
    const writer = new Remote("writer", () => cluster.connect());
    await writer.run((own) => own.createFile(path));
    writer.process.kill();
    if (dice.chance(0.4)) await withFault(context, ["killLeader"]);
    assert.deepEqual(await race(path, USERS), [], "a lease ends early");
    await sleep(LEFT_MS);
    await raceForFree(path, CLIENTS);
  }

  /** Both kernels have cached the old name. */
  async function raceByRename(path: string): Promise<void> {
    const [content, to] = [dice.version(), `${path}.claimed`];
    const mounts = ["mount1", "mount2"] as const;
    await files.writeFile(path, bytesOf(content));
    for (const user of mounts) await cluster.perform(user, { kind: "read", path });
    const rename = async (user: User) => {
      await sleep(dice.below(dice.pick([5, 60])));
      const { error = "ok" } = await cluster.perform(user, {
        kind: "rename",
        path,
        to,
        overwrites: true,
        persists: false,
      });
      return error;
    };
    assert.deepEqual((await Promise.all(mounts.map(rename))).sort(), ["ENOENT", "ok"]);
    await release(to, content, false);
  }

  /** The same for a directory, which the kernel would move to its new name by a mere lookup. */
  async function raceForDirectory(path: string): Promise<void> {
    const to = `${path}.claimed`;
    await files.createDirectory(path);
    await observer.run((kernel) => kernel.list(path));
    await files.rename(path, to);
    assert.equal(await observer.run((kernel) => outcomeOf(kernel.rename(path, to))), "ENOENT");
    await files.delete(to);
  }

  return {
    async start() {
      await files.createDirectory(DIRECTORY, { writeType: "THROUGH" });
      await observer.run(async () => {}); // skipped time would time its start out
    },
    steps: {
      raceForFree: [12, () => raceForFree(nextPath())],
      raceForHeld: [2, () => raceForHeld(nextPath())],
      raceForAbandoned: [2, () => raceForAbandoned(nextPath())],
      raceForSlow: [2, () => raceForSlow(nextPath())],
      raceByRename: [3, () => raceByRename(nextPath())],
      raceForDirectory: [1, () => raceForDirectory(nextPath())],
      failover: [1, () => withFault(context, ["killLeader"])],
    },
    finish: async () =>
      assert.deepEqual(await observer.run((kernel) => kernel.list(DIRECTORY)), []),
  };
}
