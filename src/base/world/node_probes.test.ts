import assert from "node:assert/strict";
import { once } from "node:events";
import { Socket } from "node:net";
import { test } from "node:test";
import { catchReadErrors, NODE_FEATURES, nodeCan, readSocket } from "./node_internals.ts";
import { probeNode } from "./node_probes.ts";
import { connectPair } from "./socket_pair.ts";

const isOff = process.env["ROCKPOOL_NODE_INTERNALS"] === "false";

// A failure here is no fault for users. It says that a new Node makes them lose speed.
test("this Node has all features", async () => {
  assert.deepEqual(Object.keys(await probeNode(NODE_FEATURES)), isOff ? NODE_FEATURES : []);
  assert.deepEqual(NODE_FEATURES.filter(nodeCan), isOff ? [] : NODE_FEATURES);
});

test("an error around a read fails a probe's socket, and not the process", {
  skip: isOff,
}, async () => {
  await probeNode(["adoptSockets"]);
  const near = new Socket();
  const next = (): Buffer => {
    if (reads++ > 0) throw new TypeError("incompatible receiver");
    return Buffer.alloc(9);
  };
  let reads = 0;
  const far = readSocket(await connectPair(near), { buffer: Buffer.alloc(9), next, onRead() {} });
  near.end("text");
  const [error] = await once(catchReadErrors(far).resume(), "error");
  assert.match(error.message, /incompatible receiver/);
  near.destroy();
});
