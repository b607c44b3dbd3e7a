import assert from "node:assert/strict";
import { PassThrough, Readable, Writable } from "node:stream";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import type { OpenedFile } from "../../client/read/opened_file.ts";
import type { FileOutStream } from "../../client/write/file_out_stream.ts";
import { OpenStreams } from "./streams.ts";

const FILE = {} as OpenedFile; // never read

const processWith = (number: number) => new OpenStreams(() => 0, { uint32: () => number });

test("the number of a stream of another process names no stream here", async () => {
  const [before, after] = [processWith(7), processWith(123_456)];
  const id = before.addReader(FILE);
  after.addReader(FILE);
  await assert.rejects(after.close(id), { status: "NOT_FOUND" });
});

test("numbers of streams fit Java's int", () => {
  assert.ok(processWith(2 ** 32 - 1).addReader(FILE) <= 2 ** 30);
});

/** A stream whose first request has sent a part of its body, and stalls. */
function stalled() {
  const streams = processWith(7);
  const out = new PassThrough();
  const id = streams.addWriter(out as unknown as FileOutStream); // used as a Writable
  const body = new PassThrough();
  body.write("01");
  return { streams, id, out, body, first: streams.write(id, body) };
}

test("a stop waits for a file that is being closed, and for one that is being created", async () => {
  const streams = processWith(7);
  const closing = new Writable({ final: () => undefined }); // never ends
  const created = new PassThrough();
  const id = await streams.create(async () => closing as unknown as FileOutStream);
  const requests = Promise.allSettled([
    streams.close(id),
    streams.create(async () => {
      for (let turn = 0; turn < 3; turn++) await new Promise(setImmediate);
      return created as unknown as FileOutStream;
    }),
  ]);
  await new Promise(setImmediate);
  await streams.closeAll();
  assert.deepEqual([closing.closed, created.closed], [true, true]);
  await requests;
  await assert.rejects(streams.create(assert.fail), { status: "UNAVAILABLE" });
});

test("requests that overtake a write wait for it", async () => {
  const { streams, id, out, body, first } = stalled();
  const later = [streams.write(id, Readable.from([Buffer.from("45")])), streams.close(id)];
  setImmediate(() => body.end("23"));
  assert.equal(await text(out), "012345");
  assert.deepEqual(await Promise.all([first, ...later]), [4, 2, undefined]);
});

test("a write that is repeated while its first try stalls leaves no file with both", async () => {
  const { streams, id, out, body, first } = stalled();
  const later = [streams.write(id, Readable.from([Buffer.from("0123")])), streams.close(id)];
  setImmediate(() => body.destroy());
  await Promise.all([
    assert.rejects(first),
    ...later.map((request) => assert.rejects(request, { status: "NOT_FOUND" })),
  ]);
  assert.equal(out.writableEnded, false);
});

test("a write that stays silent ends its stream", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { streams, id, out, first } = stalled();
  const closing = streams.close(id);
  await new Promise(setImmediate);
  t.mock.timers.tick(60_000);
  await assert.rejects(first, { status: "DEADLINE_EXCEEDED" });
  await assert.rejects(closing, { status: "NOT_FOUND" });
  assert.deepEqual([out.destroyed, out.writableEnded], [true, false]);
});

test("a read that is repeated after it broke off is refused, not empty", async () => {
  const streams = processWith(7);
  const file = {
    async *chunks() {
      yield* [Buffer.from("a"), Buffer.from("b")];
    },
  };
  const id = streams.addReader(file as unknown as OpenedFile); // only its chunks are used
  const { signal } = new AbortController();
  for await (const _ of streams.read(id, signal)?.pieces ?? []) break;
  assert.throws(() => streams.read(id, signal), { status: "FAILED_PRECONDITION" });
});
