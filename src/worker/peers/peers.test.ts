import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { blockIdOf } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { BlockWorker } from "../../network/proto/gen/block_worker.ts";
import { withWorker } from "../worker_fixture.ts";
import { Peers } from "./peers.ts";

test("a block is read whole from another worker even when its bytes are handled slowly", () =>
  withWorker(async ({ channel, port }) => {
    const peers = new Peers({ kind: "simple", user: "worker" });
    try {
      for (const [n, lengthBytes] of [4.5 * CHUNK_BYTES, 8 * CHUNK_BYTES].entries()) {
        const blockId = blockIdOf(1n, n);
        const bytes = randomBytes(lengthBytes);
        const call = await channel.bidi(BlockWorker.methods.WriteBlock);
        call.send({ command: { id: blockId } });
        for (let at = 0; at < lengthBytes; at += CHUNK_BYTES)
          if (!call.send({ chunk: { data: bytes.subarray(at, at + CHUNK_BYTES) } }))
            await call.drained();
        call.end();
        for await (const _ of call.responses);

        const pieces: Uint8Array[] = [];
        const span = { startBytes: 0, endBytes: lengthBytes };
        for await (using piece of peers.read({ host: "127.0.0.1", port }, blockId, span)) {
          pieces.push(Uint8Array.from(piece.bytes));
          await setTimeout(30); // as slow as an under store
        }
        assert.ok(bytes.equals(Buffer.concat(pieces)));
      }
    } finally {
      peers.close();
    }
  }));
