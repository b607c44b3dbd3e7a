import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { Payload } from "../../data_plane/payload.ts";
import { NO_ATTRIBUTES } from "./attributes.ts";
import type { S3Call } from "./call.ts";
import { getObject } from "./read_object.ts";

test("a read of an object that is replaced at that moment gives the new one", async () => {
  const versions = ["old", "newer"].map((text) => ({ text, lengthBytes: text.length }));
  let asked = 0;
  const call = {
    request: { headers: new Map(), query: [] },
    bucket: "b",
    key: "k",
    signal: new AbortController().signal,
    objects: {
      get: async () => {
        const file = versions[asked++];
        const { text: etag, lengthBytes } = file ?? { text: "", lengthBytes: 0 };
        return {
          key: "k",
          status: {},
          attributes: NO_ATTRIBUTES,
          etag,
          modifiedMs: 0,
          lengthBytes,
          file,
        };
      },
    },
    smallObjects: {
      read: async ({ text }: { readonly text: string }) => {
        if (text === "old") throw new RockpoolError("OUT_OF_RANGE", "It was changed or removed");
        return Buffer.from(text);
      },
    },
  };
  const { headers, body } = await getObject(call as unknown as S3Call);
  assert.equal(headers?.["etag"], '"newer"');
  assert.equal(headers?.["content-length"], 5);
  assert.equal(String(body), "newer");
});

test("a read of an object that is replaced again and again pauses, and ends with its client", async () => {
  const client = new AbortController();
  let asked = 0;
  const call = {
    request: { headers: new Map(), query: [] },
    ...{ bucket: "b", key: "k", signal: client.signal },
    objects: {
      get: async () => {
        if (++asked === 5) client.abort(new RockpoolError("CANCELLED", "The client has gone"));
        const object = {
          key: "k",
          status: {},
          attributes: NO_ATTRIBUTES,
          etag: "e",
          lengthBytes: 1,
        };
        return { ...object, modifiedMs: 0, file: {} };
      },
    },
    smallObjects: {
      read: async () => {
        throw new RockpoolError("OUT_OF_RANGE", "It was changed or removed");
      },
    },
  };
  await assert.rejects(getObject(call as unknown as S3Call), { status: "CANCELLED" });
  assert.equal(asked, 5);
});

/** A call for an object that tells whether its bytes are being read. */
function callOf(query: readonly (readonly [string, string])[]) {
  const state = { isOpen: false };
  const file = {
    async *payloads() {
      state.isOpen = true;
      try {
        for (;;) yield Payload.of(Buffer.alloc(10));
      } finally {
        state.isOpen = false;
      }
    },
  };
  const object = {
    key: "k",
    status: {},
    attributes: NO_ATTRIBUTES,
    etag: "e",
    modifiedMs: 0,
    lengthBytes: 99,
  };
  const call = {
    request: { headers: new Map(), query },
    bucket: "b",
    key: "k",
    signal: new AbortController().signal,
    objects: { get: async () => ({ ...object, file }) },
    smallObjects: { read: async () => null },
  };
  return { state, call: call as unknown as S3Call };
}

test("a client that leaves during the first bytes ends the read", async () => {
  const { state, call } = callOf([]);
  const { body } = await getObject(call);
  assert.equal(state.isOpen, true);
  for await (const _ of body as AsyncIterable<Uint8Array>) break;
  assert.equal(state.isOpen, false);
});

test("a header that cannot be sent is refused before the object is read", async () => {
  const { state, call } = callOf([["response-content-type", "text/plain\n"]]);
  await assert.rejects(getObject(call), { code: "InvalidArgument" });
  assert.equal(state.isOpen, false);
});
