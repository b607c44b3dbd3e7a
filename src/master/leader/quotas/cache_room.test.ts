import assert from "node:assert/strict";
import { test } from "node:test";
import { at, BOB, callBy, NO_CHANGE, STATUS } from "../../namespace/master_fixture.ts";
import { createMaster, rejects, root } from "../ufs_fixture.ts";
import { workerOf } from "../writes/workers_fixture.ts";

/** Two workers of 400 B, of which pins may take 600 B. Each of the directories has 400 B. */
function setUp() {
  const master = createMaster();
  master.workers.push(workerOf("w1", 400), workerOf("w2", 400));
  for (const name of ["a/1", "a/x/2", "b/1", "b/2"]) master.put(name, "x".repeat(200));
  const set = (path: string, change: object, call = root) =>
    master.fileSystem.setAttribute(call, at(path), { ...NO_CHANGE, ...change });
  return { master, set };
}

test("a pin that does not fit is refused with the figures, and changes nothing", async () => {
  const { master, set } = setUp();
  await set("/a", { isPinned: true });
  await set("/a", { isPinned: true });
  await assert.rejects(set("/b", { isPinned: true }), {
    status: "FAILED_PRECONDITION",
    message: /A pin of \/b does not fit .*needs 400B, and pins have 400B of the 600B/,
  });
  assert.equal((await master.fileSystem.getStatus(root, at("/b"), STATUS)).isPinned, false);
  await set("/a", { isPinned: false });
  await set("/b", { isPinned: true });
});

test("a minimum of copies counts once for each worker that can have one", async () => {
  const { set } = setUp();
  await set("/a/1", { replicationMin: 5 });
  await assert.rejects(set("/b/1", { replicationMin: 2 }), /needs 400B, and pins have 400B/);
  await set("/b/1", { replicationMin: 1 });
});

test("of two pins at a time, only one gets the remaining room", async () => {
  const { set } = setUp();
  const ends = await Promise.allSettled(["/a", "/b"].map((path) => set(path, { isPinned: true })));
  assert.deepEqual(ends.map(({ status }) => status).sort(), ["fulfilled", "rejected"]);
});

test("a user who may not pin learns no sizes", async () => {
  const { master, set } = setUp();
  await master.fileSystem.getStatus(root, at("/a"), STATUS);
  await rejects(set("/", { isPinned: true }, callBy(BOB)), "PERMISSION_DENIED");
});

test("a load may take all of the cache that is not pinned", async () => {
  const { master, set } = setUp();
  master.put("c/1", "x".repeat(401));
  await master.room.checkLoad(root, at("/c"));
  await set("/a", { isPinned: true });
  await master.room.checkLoad(root, at("/b"));
  await assert.rejects(
    master.room.checkLoad(root, at("/c")),
    /A load of \/c does not fit .*needs 401B, and there are 800B, of which 400B are pinned/,
  );
});

test("without workers, nothing is refused", async () => {
  const { master, set } = setUp();
  master.workers.length = 0;
  await set("/", { isPinned: true });
  await master.room.checkLoad(root, at("/"));
  assert.equal(await master.room.use(), null);
});
