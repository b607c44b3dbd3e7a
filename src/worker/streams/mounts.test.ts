import assert from "node:assert/strict";
import { test } from "node:test";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { World } from "../../base/world/ports.ts";
import type { MountedUfs } from "../../ufs/ufs_uri.ts";
import type { UnderFileSystem } from "../../ufs/under_file_system.ts";
import type { LeaderPort, MountFacts } from "../api/worker_api.ts";
import { isBelow, Mounts } from "./mounts.ts";

test("isBelow() is true for any name below the root, and for no other path", () => {
  const root = "s3://bucket/data";
  for (const name of ["f", "a b", "a\nb", "a\u2028b", "100%", "#?", "c:d", "..."])
    assert.equal(isBelow(root, `${root}/${name}`), true, JSON.stringify(name));
  for (const uri of [root, `${root}-2/f`, `${root}/../x`, "s3://other/data/f", "/data/f"])
    assert.equal(isBelow(root, uri), false, uri);
});

/**
 * Mounts with a clock that moves only by `pass`, and a leader that gives the answer that the test
 * sets.
 */
function createMounts() {
  let nowMs = 0;
  let timers: { readonly dueMs: number; readonly callback: () => void }[] = [];
  const world: Pick<World, "clock" | "timers"> = {
    clock: { monotonicMs: () => nowMs, wallMs: () => nowMs },
    timers: {
      after(delayMs, callback) {
        const timer = { dueMs: nowMs + delayMs, callback };
        timers.push(timer);
        const cancel = () => {
          timers = timers.filter((other) => other !== timer);
        };
        return { cancel };
      },
      soon: setImmediate,
    },
  };
  const pass = (ms: number) => {
    nowMs += ms;
    const due = timers.filter(({ dueMs }) => dueMs <= nowMs);
    timers = timers.filter(({ dueMs }) => dueMs > nowMs);
    for (const { callback } of due) callback();
  };
  const leader = {
    questions: 0,
    answer: async (): Promise<MountFacts> => ({ ufsUri: "/s", ...OPTIONS }),
  };
  const port = {
    mountOf: () => {
      leader.questions++;
      return leader.answer();
    },
  } as Partial<LeaderPort> as LeaderPort; // only this method is called
  const opened: (ReadonlyMap<string, string> | null)[] = [];
  const disks: string[] = [];
  const registry: MountedUfs = (_uri, properties) => {
    opened.push(properties);
    const expectDisk = async (disk: string) => void disks.push(disk);
    return { type: "s3", capabilities: { root: { expectDisk } } } as unknown as UnderFileSystem;
  };
  return { mounts: new Mounts(port, registry, world), leader, opened, disks, pass };
}

const OPTIONS = { isReadOnly: false, properties: new Map([["a", "1"]]) };

test("locate() tells a store on which disk the masters have seen it", async () => {
  const { mounts, leader, disks } = createMounts();
  leader.answer = async () => ({ ufsUri: "/s", disk: "/mnt", ...OPTIONS });
  await mounts.locate(5n, "/s/f", "write");
  assert.deepEqual(disks, ["/mnt"]);
});

test("locate() follows a change of a mount's options within a second, and opens the store anew", async () => {
  const { mounts, leader, opened, pass } = createMounts();
  const find = (intent: "read" | "write" | "persist") => mounts.locate(5n, "/s/f", intent);
  assert.equal((await find("write")).path, "/s/f");
  await find("read");
  assert.equal(leader.questions, 1);
  const properties = new Map([["a", "2"]]);
  leader.answer = async () => ({ ufsUri: "/s", isReadOnly: true, properties });
  pass(1000);
  await Promise.all([find("read"), find("read")]);
  assert.equal(leader.questions, 2);
  assert.deepEqual(opened, [OPTIONS.properties, properties]);
  await assert.rejects(find("write"), (error) => isRockpoolError(error, "PERMISSION_DENIED"));
  await find("persist"); // the file may have been written before
});

test("locate() uses the last answer while no master leads, and fails after an unmount", async () => {
  const { mounts, leader, pass } = createMounts();
  const find = () => mounts.locate(5n, "/s/f", "read");
  const { ufs } = await find();
  pass(1000);
  leader.answer = () => new Promise(() => {}); // nobody answers
  const slow = find();
  pass(1000);
  assert.equal((await slow).ufs, ufs);
  assert.equal((await find()).ufs, ufs); // without waiting again
  const other = createMounts();
  await other.mounts.locate(5n, "/s/f", "read");
  other.pass(1000);
  other.leader.answer = async () => {
    throw new RockpoolError("NOT_FOUND", "gone", "");
  };
  await assert.rejects(other.mounts.locate(5n, "/s/f", "read"), (error) =>
    isRockpoolError(error, "NOT_FOUND"),
  );
});
