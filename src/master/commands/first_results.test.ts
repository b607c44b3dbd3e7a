import assert from "node:assert/strict";
import { test } from "node:test";
import type { Path } from "../../base/common/path.ts";
import { resultOrderRow } from "../model/result_order.ts";
import { dedupeKey } from "../model/row_keys.ts";
import { RULES } from "../model/rules.ts";
import { checkRows, INITIALIZE, Replica } from "./state_fixture.ts";

test("rows of the order of results decode as they were written, now and in the first release", () => {
  const key = dedupeKey({ high: 1n, low: 2n }, 6, "ann");
  const row = Buffer.from("000000000000000bb8070000000000000001000000000000000206616e6e", "hex");
  assert.deepEqual(Buffer.from(resultOrderRow.encode(3000, key)), row);
  assert.deepEqual(Buffer.from(resultOrderRow.decode(row).key), Buffer.from(key));
  assert.equal(resultOrderRow.decode(row).timeMs, 3000);
  assert.deepEqual(resultOrderRow.decode(key), { timeMs: 0, key });
});

test("a result is kept while its client may repeat the call, however many others come", () => {
  const replica = new Replica();
  replica.run(INITIALIZE);
  replica.run({ kind: "adoptRules", rules: RULES });
  const make = (low: bigint) =>
    replica.run(
      {
        ...{ kind: "createDirectory", path: `/${low}` as Path, isRecursive: false, mode: 0o755 },
        ...{ allowExists: false, isPersisted: false, ttlMs: -1, ttlAction: "FREE", xattr: {} },
      },
      low,
    );
  for (let low = 1n; low <= 50n; low++) assert.ok(make(low).isOk);
  assert.ok(make(1n).isOk, "it is the first result");
  replica.waitMs(200_000);
  for (let low = 51n; low <= 60n; low++) assert.ok(make(low).isOk);
  assert.ok(!make(1n).isOk, "it is forgotten");
  assert.ok(make(60n).isOk);
  checkRows(replica);
});
