/** Removals whose first attempt waits long for its store, while others write there. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { encodeEntry } from "../../model/command.ts";
import { at, ROOT_USER, until } from "../../namespace/master_fixture.ts";
import { createMaster, list, REMOVE, root } from "../ufs_fixture.ts";

const REMOVAL = { kind: "remove", isAlluxioOnly: false } as const;
const COMMANDS = {
  "a file": { ...REMOVAL, path: at("/d/f"), isRecursive: false },
  "a tree": { ...REMOVAL, path: at("/d"), isRecursive: true },
  "an unchecked tree": { kind: "removeUnchecked", path: at("/d") },
} as const;

/**
 * Removes `/d/f` or its directory, after a call to the store that hangs.
 * @returns what the store has at `/d/f` then
 */
async function leftBy(
  command: (typeof COMMANDS)[keyof typeof COMMANDS],
  how: { readonly isQueued: boolean; readonly hangsMs: number; readonly theirs: string | null },
): Promise<string | null> {
  const fixture = createMaster();
  const { ufs, put, world, journal, state } = fixture;
  const file = join(fixture.root, "d/f");
  const timeMs = Date.now() + 60_000;
  for (const name of ["d/f", "d/g"]) put(name, "ours");
  await list(fixture, "/", { isRecursive: true });
  let release = () => {};
  const hang = new Promise<void>((resolve) => {
    release = resolve;
  });
  ufs.calls.length = 0;
  ufs.before = () => hang;
  const first = {
    kind: "rename",
    path: at("/d/g"),
    dstPath: at("/d/f"),
    isOverwrite: true,
  } as const;
  for (const one of how.isQueued ? [first, command] : [command])
    await journal.propose(
      encodeEntry({ timeMs, operationId: null, principal: ROOT_USER, command: one }),
    );
  await until(() => ufs.calls.length > 0);
  world.pass(how.hangsMs);
  if (how.theirs !== null) {
    // The rename takes it along.
    const name = how.isQueued ? "d/g" : "d/f";
    put(name, how.theirs);
    utimesSync(join(fixture.root, name), new Date(), new Date(timeMs + 1000));
  }
  release();
  await until(() => {
    if (fixture.storeChanges.list().some(({ isRefused }) => !isRefused)) world.pass(100);
    return state.view.intents(0, 10).every(({ row }) => row.refusal !== null);
  });
  return existsSync(file) ? readFileSync(file, "utf8") : null;
}

for (const [what, command] of Object.entries(COMMANDS))
  for (const isQueued of [false, true])
    test(`a removal of ${what} that ${isQueued ? "is queued" : "hangs"} spares what others write`, async () => {
      const theirs = "of others";
      assert.equal(await leftBy(command, { isQueued, hangsMs: 60_000, theirs }), theirs);
      assert.equal(await leftBy(command, { isQueued, hangsMs: 60_000, theirs: null }), null);
      assert.equal(await leftBy(command, { isQueued, hangsMs: 2000, theirs }), null, "by name");
    });

test("a removal that is given up during its comparison is not made, and can be repeated", async () => {
  const master = createMaster();
  master.put("d/f");
  await list(master, "/", { isRecursive: true });
  const aborter = new AbortController();
  master.ufs.before = (call) => {
    if (call.startsWith("compare")) aborter.abort();
  };
  const call = { ...root, operationId: { high: 1n, low: 2n } };
  const givenUp = master.fileSystem.remove({ ...call, givenUp: aborter.signal }, at("/d"), REMOVE);
  await assert.rejects(givenUp, { status: "CANCELLED" });
  assert.deepEqual(await list(master, "/d"), ["/d/f"]);
  await master.fileSystem.remove(call, at("/d"), REMOVE);
  assert.deepEqual(await list(master, "/"), []);
});
