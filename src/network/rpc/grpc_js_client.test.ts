import assert from "node:assert/strict";
import { test } from "node:test";
import * as grpc from "@grpc/grpc-js";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { BlockWorker } from "../proto/gen/block_worker.ts";
import { H2Server } from "./h2_server.ts";
import { trustingAuthenticator } from "./sasl.ts";
import { bidi, unary } from "./service.ts";

const { RemoveBlock, WriteBlock } = BlockWorker.methods;
const plain = (bytes: Buffer) => bytes;

test("clients on grpc-js are served, also when they announce a reset", async () => {
  const ended: string[] = [];
  const server = new H2Server({
    authenticator: trustingAuthenticator("daemon"),
    messageBytesMax: 1000,
    onEvent: () => {},
  });
  server.addService({
    name: BlockWorker.name,
    isAuthenticated: true,
    methods: [
      unary(RemoveBlock, ({ blockId }) => {
        if (blockId !== 1n) throw new RockpoolError("NOT_FOUND", "none ☹");
        return {};
      }),
      bidi(WriteBlock, async (requests) => {
        try {
          for await (const _ of requests);
          ended.push("half-closed");
        } catch (error) {
          ended.push(isRockpoolError(error) ? error.status : "bug");
          throw error;
        }
      }),
    ],
  });
  const port = await server.listen("127.0.0.1", 0);
  const client = new grpc.Client(`127.0.0.1:${port}`, grpc.credentials.createInsecure());
  const remove = (blockId: bigint) =>
    new Promise<unknown>((resolve) => {
      const request = Buffer.from(RemoveBlock.request.encode({ blockId }));
      client.makeUnaryRequest(RemoveBlock.path, plain, plain, request, (error) =>
        resolve(error?.details ?? "removed"),
      );
    });
  assert.deepEqual([await remove(1n), await remove(2n)], ["removed", "none ☹"]);
  const stream = client.makeBidiStreamRequest(WriteBlock.path, plain, plain);
  stream.on("error", () => {});
  stream.write(Buffer.from(WriteBlock.request.encode({ command: { id: 1n } })));
  stream.end(Buffer.of(0), () => stream.cancel());
  while (ended.length === 0) await new Promise((resolve) => setImmediate(resolve));
  assert.deepEqual(ended, ["CANCELLED"]);
  client.close();
  await server.close(0);
});
