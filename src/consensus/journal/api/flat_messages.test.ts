import assert from "node:assert/strict";
import { test } from "node:test";
import {
  flattenFromThread,
  flattenToThread,
  receiveFromThread,
  receiveToThread,
} from "./flat_messages.ts";
import { type FromThread, pack, type ToThread } from "./journal_protocol.ts";

const term = 2 ** 40;

test("messages to the journal thread arrive whole and in order, flat or not", () => {
  const payloads = pack([Uint8Array.of(1, 2), new Uint8Array(0), Uint8Array.of(3)]);
  const sent: ToThread[] = [
    { kind: "applied", index: 7, commandCount: 0 },
    { kind: "propose", requestId: 1, term, entryKind: "commands", payloads },
    { kind: "checkpoint", requestId: 2 },
    { kind: "propose", requestId: 3, term, entryKind: "command", payloads: pack([payloads.bytes]) },
    { kind: "read", context: 4, term },
    { kind: "close" },
  ];
  const received: ToThread[] = [];
  receiveToThread(structuredClone(flattenToThread(sent)), (message) => received.push(message));
  assert.deepEqual(received, sent);
});

test("messages from the journal thread arrive whole and in order, flat or not", () => {
  const sent: FromThread[] = [
    { kind: "accepted", requestId: 1, firstIndex: 2, term },
    { kind: "refused", requestId: 3 },
    { kind: "committedOwn", firstIndex: 4, count: 5, term },
    { kind: "readReady", context: 6, index: 0 },
  ];
  const received: FromThread[] = [];
  receiveFromThread(structuredClone(flattenFromThread(sent)), (message) => received.push(message));
  assert.deepEqual(received, sent);
});
