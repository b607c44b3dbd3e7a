/** A stalled request below one directory delays no change of another. */
import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Latch } from "../../../base/world/waiting.ts";
import { at, CREATE_DIRECTORY, NO_CHANGE, STATUS, until } from "../../namespace/master_fixture.ts";
import { createMaster, list, root } from "../ufs_fixture.ts";

const STORED = { ...CREATE_DIRECTORY, isPersisted: true };

/** A master whose store does not answer changes below /top/a until `answer` is called. */
async function setUp() {
  const master = createMaster();
  for (const name of ["top/a/f", "top/b/f"]) master.put(name);
  await list(master, "/", { isRecursive: true });
  const answers = new Latch();
  let stalledCount = 0;
  master.ufs.before = (call) => {
    if (!/^(mkdir|setMode) .*\/top\/a\//.test(call)) return;
    stalledCount++;
    return answers.wait();
  };
  const { fileSystem } = master;
  return {
    ...master,
    answer: () => answers.open(),
    stalled: (count = 1) => until(() => stalledCount >= count),
    mkdir: (path: string) => fileSystem.createDirectory(root, at(path), STORED),
    chmod: (path: string) => fileSystem.setAttribute(root, at(path), { ...NO_CHANGE, mode: 0o750 }),
    rename: () => fileSystem.rename(root, at("/top"), at("/new"), { isOverwrite: false }),
    /** Lets calls reach their queues. */
    settle: () => list(master, "/", { isRecursive: true }),
  };
}

test("a chmod of the ancestor, which waits for it, holds up nobody", async () => {
  const {
    mkdir,
    chmod,
    stalled,
    answer,
    storeChanges,
    put,
    fileSystem,
    root: folder,
  } = await setUp();
  const calls = [mkdir("/top/a/slow")];
  await stalled();
  calls.push(mkdir("/top/a/slow/inner"), chmod("/top"));
  await until(() => storeChanges.pendingCount === 2);
  await mkdir("/top/b/other");
  put("top/b/external");
  await fileSystem.getStatus(root, at("/top/b/external"), { ...STATUS, loadMetadata: "always" });
  answer();
  await Promise.all(calls);
  assert.equal(statSync(join(folder, "top")).mode & 0o777, 0o750);
});

test("a rename of the ancestor holds up others only until the request is overdue", async () => {
  const master = await setUp();
  const calls = [master.mkdir("/top/a/slow")];
  await master.stalled();
  calls.push(master.rename());
  await master.settle();
  const early = master.mkdir("/top/b/early");
  await master.settle();
  master.world.pass(3000);
  await Promise.all([early, master.mkdir("/top/b/late")]);
  master.answer();
  await Promise.all(calls);
  assert.deepEqual(await list(master, "/new/b"), ["/new/b/early", "/new/b/f", "/new/b/late"]);
});

test("the same holds behind a request that reserves nothing", async () => {
  const master = await setUp();
  const calls = [master.chmod("/top/a/f")];
  await master.stalled();
  master.world.pass(3000);
  calls.push(master.rename());
  await master.settle();
  await master.mkdir("/top/b/other");
  master.answer();
  await Promise.all(calls);
  assert.deepEqual(await list(master, "/new/b"), ["/new/b/f", "/new/b/other"]);
});

test("more stalled requests than a store gets at once leave slots to others", async () => {
  const { mkdir, stalled, answer, storeChanges } = await setUp();
  const calls = Array.from({ length: 300 }, (_, name) => mkdir(`/top/a/${name}`));
  await stalled(16);
  await until(() => storeChanges.pendingCount === calls.length);
  await mkdir("/top/b/other");
  answer();
  await Promise.all(calls);
});
