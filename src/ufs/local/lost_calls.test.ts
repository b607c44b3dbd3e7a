import assert from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, promises, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { MountEntry } from "../../base/world/mount_table.ts";
import type { KnownDirectory } from "../under_file_system.ts";
import { LocalUnderFileSystem } from "./local_ufs.ts";
import { LOOK_EVERY_MS, LostCalls } from "./lost_calls.ts";

const LOST = { status: "UNAVAILABLE", message: /was mounted or unmounted/ };
const turn = () => new Promise<void>((resolve) => setImmediate(resolve));
const never = () => new Promise<never>(() => {});

/** A machine whose mounts and time a test sets. */
function createMachine(context: TestContext, folder = "/disk", type = "nfs") {
  let nowMs = 0;
  context.mock.method(performance, "now", () => nowMs);
  context.mock.timers.enable({ apis: ["setInterval"] });
  const entry = (id: string, at: string) => ({ id, device: "0:1", folder: at, type, source: "s" });
  let mounts: readonly MountEntry[] = [entry("first", folder)];
  const machine = {
    isAnswering: true,
    askedCount: 0,
    look: {
      mounts: () => mounts,
      ask: () => {
        machine.askedCount += 1;
        return machine.isAnswering ? Promise.resolve() : never();
      },
    },
    mount(id: string, at = folder) {
      mounts = [...mounts, { ...entry(id, at), type: "nfs" }];
    },
    /** Lets time pass without a timer. */
    age() {
      nowMs += LOOK_EVERY_MS;
    },
    async tick() {
      machine.age();
      context.mock.timers.tick(LOOK_EVERY_MS);
      await turn();
    },
  };
  return machine;
}

function endOf(call: Promise<unknown>): { isOver: boolean } {
  const end = { isOver: false };
  void call.catch(() => {}).then(() => Object.assign(end, { isOver: true }));
  return end;
}

test("calls are lost once their folder is another mount that answers", async (context) => {
  const machine = createMachine(context);
  const calls = new LostCalls("/disk/store", machine.look);
  const hanging = ["a", "b"].map((name) => calls.run([`/disk/store/${name}`], never));
  const end = endOf(Promise.all(hanging));
  machine.mount("other", "/elsewhere");
  await machine.tick();
  machine.isAnswering = false;
  machine.mount("second");
  await machine.tick();
  await machine.tick();
  assert.deepEqual([end.isOver, machine.askedCount], [false, 1]);
  machine.isAnswering = true;
  machine.mount("third");
  await machine.tick();
  for (const call of hanging) await assert.rejects(call, LOST);
});

test("an answer of the former mount is discarded, also before the folder is asked", async (context) => {
  const machine = createMachine(context);
  const discarded: string[] = [];
  const work = async () => {
    machine.mount("second");
    machine.age();
    return "late";
  };
  const discard = async (result: string) => void discarded.push(result);
  await assert.rejects(new LostCalls("/disk", machine.look).run(["/disk/a"], work, discard), LOST);
  assert.deepEqual(discarded, ["late"]);
});

test("a call that has an automounter mount its folder is not lost by that", async (context) => {
  const machine = createMachine(context, "/disk", "autofs");
  const call = new LostCalls("/disk", machine.look).run(["/disk/a"], never);
  const end = endOf(call);
  machine.mount("second");
  await machine.tick();
  assert.equal(end.isOver, false);
  machine.mount("third");
  await machine.tick();
  await assert.rejects(call, LOST);
});

const CHANGING = ["link", "unlink", "rename", "rm", "rmdir", "mkdir", "chmod"] as const;
const LOOKING = ["lstat", "stat", "realpath", "readdir", "readlink", "open"] as const;
const OWNER = { owner: "", group: "", mode: 0o700 };
const ALL: KnownDirectory = {
  child: (name) => (name === "f" ? "file" : ALL),
  conditionOf: () => ({}),
};

const CHANGES: Record<string, (ufs: LocalUnderFileSystem, root: string) => Promise<unknown>> = {
  "rename of a file": (ufs, root) => ufs.rename(`${root}/d/f`, `${root}/new/below/f`),
  "rename over a file": (ufs, root) =>
    ufs.rename(`${root}/d/f`, `${root}/d/e/f`, { replaces: true }),
  "rename of a folder": (ufs, root) => ufs.rename(`${root}/d`, `${root}/new`),
  "removal of a file": (ufs, root) => ufs.remove(`${root}/d/f`, false),
  "removal of a tree": (ufs, root) => ufs.remove(`${root}/d`, true),
  "removal of known files": (ufs, root) => ufs.removeKnown(`${root}/d`, ALL),
  "creation of folders": (ufs, root) => ufs.createDirectory(`${root}/new/below`, OWNER),
  "change of a mode": (ufs, root) => ufs.setMode(`${root}/d/f`, 0o600),
  "creation of a file": async (ufs, root) => (await ufs.create(`${root}/d/new`, OWNER)).commit(),
};

for (const [name, change] of Object.entries(CHANGES))
  test(`a lost ${name} changes nothing more, whichever step returns late`, async (context) => {
    const root = mkdtempSync(join(tmpdir(), "rockpool-lost-"));
    const machine = createMachine(context, root);
    const steps = { left: 0, runningCount: 0, isLost: false, release: () => {} };
    const late: string[] = [];
    for (const method of [...CHANGING, ...LOOKING]) {
      const real = promises[method] as (...given: unknown[]) => Promise<unknown>;
      context.mock.method(promises, method, async (...given: unknown[]) => {
        // A path through an open folder stays on the former mount.
        const isByName = !String(given[0]).startsWith("/proc/self/fd/") || method === "chmod";
        if (steps.isLost && isByName && CHANGING.some((one) => one === method))
          late.push(`${method} ${given[0]}`);
        steps.left -= 1;
        const isHanging = steps.left === 0;
        steps.runningCount += 1;
        try {
          return await real(...given);
        } finally {
          steps.runningCount -= 1;
          if (isHanging)
            await new Promise<void>((release) =>
              Object.assign(steps, { release, left: -Infinity }),
            );
        }
      });
    }
    syncBuiltinESMExports();
    context.after(() => {
      context.mock.restoreAll();
      syncBuiltinESMExports();
      rmSync(root, { recursive: true });
    });
    const rest = async () => {
      for (let quiet = 0; quiet < 20; quiet = steps.runningCount > 0 ? 0 : quiet + 1) await turn();
    };
    for (let step = 1; ; step++) {
      for (const folder of ["d", "new"])
        rmSync(join(root, folder), { recursive: true, force: true });
      mkdirSync(join(root, "d/e"), { recursive: true });
      for (const file of ["d/f", "d/e/f"]) writeFileSync(join(root, file), file);
      Object.assign(steps, { left: step, isLost: false });
      const call = change(new LocalUnderFileSystem(root, { mountLook: machine.look }), root);
      const end = endOf(call);
      while (!end.isOver && steps.left !== -Infinity) await turn();
      if (end.isOver) {
        await call;
        assert.ok(step > 2 && existsSync(root), "steps were held");
        return;
      }
      machine.mount(`mount ${step}`);
      await machine.tick();
      await assert.rejects(call, LOST);
      steps.isLost = true;
      steps.release();
      await rest();
      assert.deepEqual(late, [], `step ${step}`);
    }
  });
