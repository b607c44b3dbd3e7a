import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { blockIdOf } from "../../common/ids.ts";
import { SLOT_BYTES } from "../../common/limits.ts";
import { BlockWorker } from "../../proto/gen/block_worker.ts";
import { nodeWorld } from "../../world/node_world.ts";
import { withWorker } from "../worker_fixture.ts";
import { Peers } from "./peers.ts";

test("a block is read whole from another worker even when its bytes are handled slowly", () =>
  withWorker(async ({ channel, port }) => {
    const peers = new Peers({ kind: "simple", user: "worker" }, nodeWorld().timers);
    try {
      for (const [n, lengthBytes] of [4.5 * SLOT_BYTES, 8 * SLOT_BYTES].entries()) {
        const blockId = blockIdOf(1n, n);
        const bytes = randomBytes(lengthBytes);
        const call = await channel.bidi(BlockWorker.methods.WriteBlock);
        call.send({ command: { id: blockId } });
        for (let at = 0; at < lengthBytes; at += SLOT_BYTES)
          if (!call.send({ chunk: { data: bytes.subarray(at, at + SLOT_BYTES) } }))
            await call.drained();
        call.end();
        for await (const _ of call.responses);

        const pieces: Uint8Array[] = [];
        const block = { blockId, offset: 0, length: lengthBytes };
        for await (const piece of peers.chunks({ host: "127.0.0.1", port }, block)) {
          pieces.push(Uint8Array.from(piece));
          await setTimeout(30); // as slow as an under store
        }
        assert.ok(bytes.equals(Buffer.concat(pieces)));
      }
    } finally {
      peers.close();
    }
  }));
