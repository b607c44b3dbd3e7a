import assert from "node:assert/strict";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { type TestContext, test } from "node:test";
import { FuseDevice } from "./device.ts";
import { OPCODE } from "./protocol.ts";

type Done = (error: Error | null, lengthBytes: number) => void;

function mockReads(t: TestContext, read: (into: Buffer, done: Done) => void): void {
  t.mock.method(fs, "read", (...parts: unknown[]) =>
    read(parts[1] as Buffer, parts.at(-1) as Done),
  );
  syncBuiltinESMExports();
  t.after(() => {
    t.mock.reset();
    syncBuiltinESMExports();
  });
}

/** A device whose first read fails so, and whose other reads find the mount ended. */
function failingWith(t: TestContext, code: string): FuseDevice {
  const codes = [code];
  mockReads(t, (_, done) => {
    setImmediate(done, Object.assign(new Error("read"), { code: codes.shift() ?? "ENODEV" }), 0);
  });
  const never = () => assert.fail("no request");
  const device = new FuseDevice(fs.openSync("/dev/null", "r"), { take: never, interrupt: never });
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

function message(opcode: number, unique: number, argument = 0): Buffer {
  const bytes = Buffer.alloc(48);
  bytes.writeUInt32LE(bytes.length, 0);
  bytes.writeUInt32LE(opcode, 4);
  bytes.writeUInt32LE(unique, 8);
  bytes.writeUInt32LE(argument, 40);
  return bytes;
}

test("an interrupt that overtakes its request ends it all the same", (t) => {
  const messages = [message(OPCODE.INTERRUPT, 3, 2), message(OPCODE.STATFS, 2)];
  const descriptor = fs.openSync("/dev/null", "w");
  t.after(() => fs.closeSync(descriptor));
  t.mock.timers.enable({ apis: ["setTimeout"] });
  mockReads(t, (into, done) => {
    const next = messages.shift();
    if (next !== undefined) done(null, next.copy(into));
  });
  const send = t.mock.method(FuseDevice.prototype, "send");
  new FuseDevice(descriptor, { take() {}, interrupt() {} }).start();
  t.mock.timers.runAll();
  assert.deepEqual(
    send.mock.calls.map((call) => call.arguments[0]),
    [2],
  );
});
