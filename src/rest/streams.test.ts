import assert from "node:assert/strict";
import { test } from "node:test";
import type { OpenedFile } from "../client/opened_file.ts";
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
