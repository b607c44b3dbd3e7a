import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { RockpoolError } from "../../base/common/errors.ts";
import { encodeFields } from "../h2/hpack.ts";
import { converse, Recorder } from "../h2/wire_fixture.ts";
import { ClientCall, percentDecode, requestFields } from "./client_call.ts";
import { GrpcStream } from "./grpc_stream.ts";
import { percentEncode } from "./h2_call.ts";

const FIELDS = requestFields({
  path: "/a/B",
  authority: "x:1",
  isEncrypted: false,
  channelId: "id",
});
const OPENED = encodeFields([{ name: ":status", value: "200" }]);

/** A call, its server, and how it ended. */
function begun() {
  const client = new Recorder({ role: "client" });
  const server = new Recorder();
  converse(client, server);
  const ends: (RockpoolError | null)[] = [];
  const call = new ClientCall({
    connection: { open: (handler, limits) => new GrpcStream(client.connection, handler, limits) },
    fields: FIELDS,
    address: "x:1",
    messageBytesMax: 100,
    onMessages: () => {},
    onEnd: (failure) => ends.push(failure),
  });
  return { client, server, call, ends };
}

test("percentDecode() reads what percentEncode() wrote, and leaves other texts alone", async () => {
  await fc.assert(
    fc.property(fc.string({ unit: "grapheme" }), (text) =>
      assert.equal(percentDecode(percentEncode(text)), text),
    ),
  );
  assert.equal(percentDecode("100 % of %zz"), "100 % of %zz");
});

test("ClientCall ends with the status that the server, its stream or its connection had", () => {
  const endings: Record<string, (made: ReturnType<typeof begun>) => void> = {
    "null undefined": ({ server }) =>
      server.streams[0]?.sendFields(encodeFields([{ name: "grpc-status", value: "0" }]), true),
    "NOT_FOUND no ☹": ({ server }) => {
      const trailers = [
        { name: "grpc-status", value: "5" },
        { name: "grpc-message", value: percentEncode("no ☹") },
      ];
      server.streams[0]?.sendFields(encodeFields(trailers), true);
    },
    "UNAVAILABLE x:1 ended the call without a status": ({ server }) =>
      server.streams[0]?.sendData(new Uint8Array(0), true),
    "RESOURCE_EXHAUSTED A message of 101 bytes is longer than 100": ({ server }) =>
      server.streams[0]?.sendData(Buffer.from([0, 0, 0, 0, 101, 1])),
    "CANCELLED x:1 has reset the call with HTTP/2 error 8": ({ server }) =>
      server.streams[0]?.reset(8),
    "UNAVAILABLE x:1 has reset the call with HTTP/2 error 7": ({ server }) =>
      server.streams[0]?.reset(7),
    "UNAVAILABLE The connection to x:1 was lost": ({ client }) => client.connection.close(),
  };
  for (const [expected, end] of Object.entries(endings)) {
    const made = begun();
    converse(made.client, made.server);
    made.server.streams[0]?.sendFields(OPENED, false);
    end(made);
    converse(made.client, made.server);
    const [failure] = made.ends;
    assert.equal(`${failure?.status ?? null} ${failure?.message}`, expected);
    assert.equal(made.ends.length, 1);
  }
});

test("a cancelled call is reset, never half-closed; one that was not sent leaves no trace", () => {
  const reason = { status: "CANCELLED", message: "enough" } as RockpoolError;
  for (const isSent of [false, true]) {
    const { client, server, call, ends } = begun();
    if (isSent) converse(client, server);
    call.write(Buffer.from("abc"));
    call.cancel(reason);
    call.finishRequest();
    converse(client, server);
    assert.deepEqual(ends, [reason]);
    assert.deepEqual(server.events.slice(1), isSent ? ["1 cut 8"] : []);
    assert.equal(server.connection.isFailed || client.connection.isFailed, false);
  }
});
