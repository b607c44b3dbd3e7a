import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, openSync, rmSync, writeSync } from "node:fs";
import { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { probeNode } from "../../../base/world/node_probes.ts";
import { FuseDevice } from "./device.ts";
import { OPCODE } from "./protocol.ts";

/** A device on a FIFO, whose read fails with a code after one request. */
async function failingWith(t: TestContext, code: string): Promise<void> {
  await probeNode(["pollDevices"]);
  const folder = mkdtempSync(join(tmpdir(), "rockpool-device-"));
  t.after(() => rmSync(folder, { recursive: true }));
  execFileSync("mkfifo", [join(folder, "fifo")]);
  const descriptor = openSync(join(folder, "fifo"), "r+");
  const { mock } = t.mock.method(Socket.prototype, "resume");
  const device = new FuseDevice(descriptor, {
    take({ operation }) {
      assert.equal(operation.kind, "statistics");
      (mock.calls[0]?.this as Socket | undefined)?.destroy(Object.assign(new Error(), { code }));
    },
    interrupt: () => assert.fail("no signal"),
  });
  device.start();
  const request = Buffer.alloc(40);
  request.writeUInt32LE(request.length, 0);
  request.writeUInt32LE(OPCODE.STATFS, 4);
  writeSync(descriptor, request);
  return device.ended;
}

// No test can make the kernel end a mount in the middle of a read.
test("a mount that ends while a request is read has ended like any other", async (t) => {
  await assert.doesNotReject(failingWith(t, "ECONNABORTED"));
});

test("a device that cannot be read is reported", async (t) => {
  await assert.rejects(failingWith(t, "EIO"), { code: "EIO" });
});
