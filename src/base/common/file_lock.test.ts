import assert from "node:assert/strict";
import { test } from "node:test";
import { conflictOf, type FileLock, withLock } from "./file_lock.ts";

const BYTES = 4;
const ALL: FileLock[] = [];
for (const type of ["shared", "exclusive", "unlock"] as const)
  for (let startBytes = 0; startBytes < BYTES; startBytes++)
    for (let endBytes = startBytes + 1; endBytes <= BYTES; endBytes++)
      ALL.push({ sessionId: 1n, owner: 1n, family: "posix", pid: 0, type, startBytes, endBytes });

/** The last letter for each byte. */
function painted(locks: readonly FileLock[]): string {
  const bytes = Array<string>(BYTES).fill("u");
  for (const { type, startBytes, endBytes } of locks)
    bytes.fill(type.charAt(0), startBytes, endBytes);
  return bytes.join("");
}

test("any three changes of one owner leave the fewest ranges that show them", () => {
  for (const changes of ALL.flatMap((a) => ALL.flatMap((b) => ALL.map((c) => [a, b, c])))) {
    const locks = changes.reduce<FileLock[]>(withLock, []);
    assert.equal(painted(locks), painted(changes));
    assert.equal(locks.length, painted(changes).match(/s+|e+/g)?.length ?? 0);
  }
});

test("locks of other owners conflict where they overlap, unless both are shared", () => {
  for (const held of ALL.filter(({ type }) => type !== "unlock"))
    for (const wanted of ALL) {
      const pairs = [...painted([held])].map((type, at) => type + painted([wanted])[at]);
      const expected = pairs.some((pair) => /ee|es|se/.test(pair)) ? held : null;
      assert.equal(conflictOf([held], { ...wanted, owner: 2n }), expected);
      assert.equal(conflictOf([held], { ...wanted, sessionId: 2n }), expected);
      assert.equal(conflictOf([held], { ...wanted, owner: 2n, family: "flock" }), null);
      assert.equal(conflictOf([held], wanted), null);
    }
});
