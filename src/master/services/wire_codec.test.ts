import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { isRockpoolError } from "../../base/common/errors.ts";
import { XATTR_BYTES_MAX } from "../../base/common/limits.ts";
import { WorkerNetAddress as WireAddress } from "../../network/proto/gen/common.ts";
import { LoadMetadataPType } from "../../network/proto/gen/file_system_master.ts";
import { modeFromWire, modeToWire } from "../../network/rpc/wire_mode.ts";
import {
  accountFromWire,
  addressFromWire,
  addressToWire,
  loadMetadataFromWire,
  operationIdFromWire,
  ttlActionFromWire,
  ttlActionToWire,
  xattrFromWire,
} from "./wire_codec.ts";

test("modes are converted to messages and back", () => {
  for (let mode = 0; mode <= 0o777; mode++) assert.equal(modeFromWire(modeToWire(mode)), mode);
  assert.deepEqual(modeToWire(0o750), { ownerBits: 8, groupBits: 6, otherBits: 1 });
});

test("the name of an owner has at most 255 bytes", () => {
  for (const name of [undefined, "a".repeat(255)]) assert.equal(accountFromWire(name), name);
  assert.throws(() => accountFromWire("ä".repeat(128)), { status: "INVALID_ARGUMENT" });
});

test("addresses are converted to messages and back, with a node tier if they have none", async () => {
  const word = fc.string({ minLength: 1, maxLength: 10 });
  const port = fc.nat(65_535);
  const address = fc.record({
    host: word,
    containerHost: fc.string(),
    rpcPort: port,
    dataPort: port,
    webPort: port,
    domainSocketPath: fc.string(),
    tiers: fc.array(fc.record({ name: word, value: word }, { noNullPrototype: true })),
  });
  await fc.assert(
    fc.property(address, (given) => {
      const back = addressFromWire(WireAddress.decode(WireAddress.encode(addressToWire(given))));
      const tiers = given.tiers.length > 0 ? given.tiers : [{ name: "node", value: given.host }];
      assert.deepEqual({ ...back }, { ...given, tiers });
    }),
  );
  assert.throws(
    () => addressFromWire(undefined),
    (e) => isRockpoolError(e, "INVALID_ARGUMENT"),
  );
});

test("the under store is asked once unless a request says otherwise", () => {
  const { NEVER, ONCE, ALWAYS } = LoadMetadataPType;
  assert.deepEqual([NEVER, ONCE, ALWAYS, undefined].map(loadMetadataFromWire), [
    ...["never", "once", "always", "once"],
  ]);
});

test("TTL actions are converted to messages and back", () => {
  for (const action of ["FREE", "DELETE", "DELETE_ALLUXIO"] as const)
    assert.equal(ttlActionFromWire(ttlActionToWire(action)), action);
});

test("operation ids keep all their bits, and an absent one is null", () => {
  const id = { mostSignificantBits: -(2n ** 63n), leastSignificantBits: 2n ** 63n - 1n };
  assert.deepEqual(operationIdFromWire(id), { high: -(2n ** 63n), low: 2n ** 63n - 1n });
  assert.equal(operationIdFromWire(undefined), null);
});

test("extended attributes are refused when names and values are too long in total", () => {
  const value = new Uint8Array(XATTR_BYTES_MAX - 2);
  assert.deepEqual(xattrFromWire(new Map([["ä", value]])), { ä: value });
  assert.deepEqual(xattrFromWire(undefined), {});
  assert.throws(
    () => xattrFromWire(new Map([["aaa", value]])),
    (error) => isRockpoolError(error, "INVALID_ARGUMENT"),
  );
});
