import assert from "node:assert/strict";
import { test } from "node:test";
import type { OpenedFile } from "../../client/read/opened_file.ts";
import { SMALL_BYTES_MAX, SmallObjects } from "./small_objects.ts";

const { signal } = new AbortController();

/** A file of one block that counts how often its bytes are read. */
class CountedFile {
  readonly status: OpenedFile["status"];
  readonly #text: string;
  readCount = 0;

  constructor(id: number, text: string, modifiedMs = 1) {
    this.#text = text;
    this.status = {
      ...{ lengthBytes: text.length, modifiedMs, ufsFingerprint: "" },
      blocks: [{ id: BigInt(id), offsetBytes: 0, lengthBytes: text.length, locations: [] }],
    } as unknown as OpenedFile["status"]; // the rest is not read
  }

  get lengthBytes() {
    return this.status.lengthBytes;
  }

  async readAt(): Promise<Uint8Array> {
    this.readCount += 1;
    return Buffer.from(this.#text);
  }
}

test("read() fetches each version once", async () => {
  const objects = new SmallObjects();
  const old = new CountedFile(1, "old");
  const changed = new CountedFile(1, "new", 2);
  for (const file of [old, old, changed, changed, old]) await objects.read(file, signal);
  assert.deepEqual([old.readCount, changed.readCount], [1, 1]);
  assert.equal(Buffer.from((await objects.read(changed, signal)) ?? []).toString(), "new");
});

test("read() leaves large files to others", async () => {
  const large = new CountedFile(1, "x".repeat(SMALL_BYTES_MAX + 1));
  assert.equal(await new SmallObjects().read(large, signal), null);
  assert.equal(large.readCount, 0);
});

test("read() forgets what was not read for longest when memory is full", async () => {
  const objects = new SmallObjects(3000);
  const [first, second, third] = [1, 2, 3].map((id) => new CountedFile(id, "x".repeat(900)));
  assert.ok(first && second && third);
  for (const file of [first, second, first, third, first, second]) await objects.read(file, signal);
  assert.deepEqual([first.readCount, second.readCount, third.readCount], [1, 2, 1]);
});
