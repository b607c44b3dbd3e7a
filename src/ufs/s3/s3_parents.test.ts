import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { S3Parents } from "./s3_parents.ts";
import type { S3Object } from "./s3_types.ts";

/** A bucket whose answers, and a clock whose time, the test sets. */
function sceneOf(t: TestContext) {
  const clock = { nowMs: 0 };
  t.mock.method(performance, "now", () => clock.nowMs);
  const heads: { resolve: (found: S3Object | null) => void; reject: (error: Error) => void }[] = [];
  const head = () =>
    new Promise<S3Object | null>((resolve, reject) => void heads.push({ resolve, reject }));
  return { clock, heads, parents: new S3Parents({ head }, "") };
}

test("writes at the same time share one call for each directory", async (t) => {
  const { heads, parents } = sceneOf(t);
  const writes = ["a/b/1", "a/b/2", "a/3"].map((key) => parents.requireNoFileAbove(key));
  assert.equal(heads.length, 2);
  for (const { resolve } of heads) resolve(null);
  await Promise.all(writes);
  await parents.requireNoFileAbove("a/b/4");
  assert.equal(heads.length, 2);
});

test("a call that hangs is shared only in its first second", async (t) => {
  const { clock, heads, parents } = sceneOf(t);
  void parents.requireNoFileAbove("a/1");
  clock.nowMs = 1000;
  const later = parents.requireNoFileAbove("a/2");
  heads[1]?.resolve({} as S3Object);
  await assert.rejects(later, { status: "ALREADY_EXISTS" });
});

for (const outcome of ["an object", "a failure"])
  test(`${outcome} that an earlier call has met is not taken over`, async (t) => {
    const { heads, parents } = sceneOf(t);
    const [first, second] = [parents.requireNoFileAbove("a/1"), parents.requireNoFileAbove("a/2")];
    if (outcome === "an object") heads[0]?.resolve({} as S3Object);
    else heads[0]?.reject(new RockpoolError("UNAVAILABLE", "away"));
    await assert.rejects(first);
    assert.equal(heads.length, 2);
    heads[1]?.resolve(null);
    await second;
  });
