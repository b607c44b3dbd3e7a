import assert from "node:assert/strict";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { type TestContext, test } from "node:test";
import { FuseDevice } from "./device.ts";

/** A device whose first read fails so, and whose other reads find the mount ended. */
function failingWith(t: TestContext, code: string): FuseDevice {
  const codes = [code];
  t.mock.method(fs, "read", (...parts: unknown[]) => {
    const error = Object.assign(new Error("read"), { code: codes.shift() ?? "ENODEV" });
    setImmediate(parts.at(-1) as (error: Error) => void, error);
  });
  syncBuiltinESMExports();
  t.after(() => {
    t.mock.restoreAll();
    syncBuiltinESMExports();
  });
  const never = () => assert.fail("no request");
  const device = new FuseDevice(fs.openSync("/dev/null", "r"), { take: never, givenUp: never });
  device.start();
  return device;
}

// No test can make the kernel end a mount in the middle of a read.
test("a mount that ends while a request is read has ended like any other", async (t) => {
  await assert.doesNotReject(failingWith(t, "ECONNABORTED").ended);
});

test("a device that cannot be read is reported", async (t) => {
  await assert.rejects(failingWith(t, "EIO").ended, { code: "EIO" });
});
