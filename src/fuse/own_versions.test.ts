import assert from "node:assert/strict";
import { test } from "node:test";
import type { FileStatus } from "../client/file_status.ts";
import { OwnVersions } from "./own_versions.ts";

const version = (id: bigint, ufsFingerprint: string) =>
  ({
    ...{ id, ufsFingerprint, lengthBytes: 4 },
    ...{ isCompleted: true, isPersisted: ufsFingerprint !== "" },
  }) as FileStatus;

test("a committed version is recognised under a new id once it was seen in the store", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const answers = [version(2n, ""), version(2n, "second")];
  const own = new OwnVersions(version(1n, "first"), async () => answers.shift() ?? null);
  assert.ok(own.has(version(9n, "first")));
  own.watch(2n);
  assert.ok(!own.has(version(9n, "first")));
  while (answers.length > 0) {
    assert.ok(!own.has(version(9n, "second")));
    t.mock.timers.tick(1000);
    await new Promise(setImmediate);
  }
  assert.ok(own.has(version(9n, "second")));
  assert.ok(!own.has(version(9n, "of others")));
});
