/** Chains of renames over a file that only workers have, which the under store answers late. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkRows, INITIALIZE, Replica } from "../commands/state_fixture.ts";
import { COMPLETE } from "../leader/ufs_fixture.ts";
import type { Command } from "../model/command.ts";
import { lastOf } from "../model/inode_tree.ts";
import { at, CREATE_FILE } from "../namespace/master_fixture.ts";

/** A namespace with some persisted files, and the cached one `/d/t`. */
function setUp() {
  const replica = new Replica();
  const { view } = replica.state;
  const run = (command: Command) => assert.ok(replica.run(command).isOk, command.kind);
  run(INITIALIZE);
  run({ kind: "adoptRules", rules: 11 });
  const write = (name: string, isPersisted: boolean) => {
    const path = at(name);
    run({ kind: "createFile", path, ...CREATE_FILE });
    run({ kind: "completeFile", path, ...COMPLETE, ufsLengthBytes: isPersisted ? 0 : null });
    return lastOf(view.walk(path)).id;
  };
  const waiting = () => view.intents(0, 99).filter(({ row }) => row.refusal === null);
  /** Answers the oldest waiting intents, each in an entry of its own. */
  const answer = (refusal: string | null, count = Infinity) => {
    for (const { id } of waiting().slice(0, count)) {
      run({ kind: "intentsDone", outcomes: [{ id, refusal, ufsFingerprint: "" }] });
      checkRows(replica);
    }
  };
  for (const name of ["/a", "/b", "/c", "/d/other", "/stage/a"]) write(name, true);
  const cachedId = write("/d/t", false);
  answer(null);
  return {
    ...{ run, view, answer, cachedId },
    /** @param moves such as "/a /d/t" */
    rename(...moves: string[]) {
      for (const move of moves) {
        const [path = "", dstPath = ""] = move.split(" ");
        run({ kind: "rename", path: at(path), dstPath: at(dstPath), isOverwrite: true });
      }
    },
  };
}

test("a cached file outlives any number of refused renames onto its name", () => {
  const chains = [
    ["/a /d/t", "/b /d/t"],
    ["/a /d/t", "/b /d/t", "/c /d/t"],
    ["/a /d/t", "/d/t /u", "/b /d/t"],
    ["/a /d/t", "/b /d/t", "/d/t /u"],
    ["/a /d/t", "/d /e", "/b /e/t"],
  ];
  for (const chain of chains) {
    const { view, rename, answer, cachedId } = setUp();
    rename(...chain);
    answer("It is read-only");
    assert.equal(view.pathOf(cachedId), "/d/t", chain.join());
  }
});

test("the second rename replaces the cached file when only the first is refused", () => {
  const { view, rename, answer, cachedId } = setUp();
  const { id } = lastOf(view.walk(at("/b")));
  rename("/a /d/t", "/b /d/t");
  answer("It is held", 1);
  answer(null);
  assert.deepEqual([view.inode(cachedId), view.pathOf(id)], [null, "/d/t"]);
});

test("a cached file stays removed when its name or directory was removed between the renames", () => {
  for (const removed of ["/d/t", "/d"]) {
    const { run, view, rename, answer, cachedId } = setUp();
    rename("/a /d/t");
    run({ kind: "remove", path: at(removed), isRecursive: true, isAlluxioOnly: false });
    if (removed === "/d") run({ kind: "createFile", path: at("/d/x"), ...CREATE_FILE });
    rename("/b /d/t");
    answer("It is read-only");
    assert.equal(view.inode(cachedId), null, removed);
  }
});

test("a renamed file whose old name is taken or gone makes way for the cached one", () => {
  const blockers: Command[] = [
    { kind: "createFile", path: at("/stage/a"), ...CREATE_FILE },
    { kind: "remove", path: at("/stage"), isRecursive: true, isAlluxioOnly: false },
  ];
  for (const blocker of blockers) {
    const { run, view, rename, answer, cachedId } = setUp();
    rename("/stage/a /d/t");
    run(blocker);
    answer("It is read-only");
    assert.equal(lastOf(view.walk(at("/d/t"))).id, cachedId, blocker.kind);
  }
});

test("a cached file outlives all chains of three refused renames that begin over it", () => {
  const names = ["/a", "/b", "/d/t", "/u"];
  const moves = names.flatMap((from) => names.map((to) => [from, to] as const));
  const lost: string[] = [];
  for (const second of moves)
    for (const third of moves) {
      const { view, rename, answer, cachedId } = setUp();
      for (const [from, to] of [["/a", "/d/t"], second, third])
        if (view.walk(at(from)).missing.length === 0) rename(`${from} ${to}`);
      answer("It is read-only");
      if (view.pathOf(cachedId) !== "/d/t") lost.push(`${second} then ${third}`);
    }
  assert.deepEqual(lost, []);
});

test("a cached file is back when the renamed one has moved on without a rename in the store", () => {
  const { run, view, rename, answer, cachedId } = setUp();
  const path = at("/a");
  run({ kind: "replaceFile", path, ...CREATE_FILE, isOverwrite: true });
  run({ kind: "completeFile", path, ...COMPLETE });
  rename("/a /d/t", "/d/t /b");
  answer("It is read-only");
  assert.equal(view.pathOf(cachedId), "/d/t");
});
