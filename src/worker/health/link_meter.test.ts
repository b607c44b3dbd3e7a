import assert from "node:assert/strict";
import { test } from "node:test";
import { parseCounts } from "./link_meter.ts";

const TABLE = `Inter-|   Receive |  Transmit
 face |bytes packets errs drop fifo frame compressed multicast|bytes packets
    lo: 9000 1 0 0 0 0 0 0 9000 1
  eth0:100 1 0 0 0 0 0 0 200 1
   ib0: 30 1 0 0 0 0 0 0 40 1
`;

test("the counts are those of one device, or of all but the loopback device", () => {
  assert.deepEqual(parseCounts(TABLE, "eth0"), { received: 100, sent: 200 });
  assert.deepEqual(parseCounts(TABLE, null), { received: 130, sent: 240 });
  assert.deepEqual(parseCounts("", null), { received: 0, sent: 0 });
});
