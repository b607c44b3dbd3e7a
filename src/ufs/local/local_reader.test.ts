import assert from "node:assert/strict";
import { mkdtempSync, rmSync, statfsSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { LocalReaders, openFile } from "./local_reader.ts";
import { LocalUnderFileSystem } from "./local_ufs.ts";
import { SLOTS, StoreLimiter } from "./store_limiter.ts";

const EXT4 = 0xef53;
const XFS = 0x58465342;
const LENGTH_BYTES = 128 * 1024 * 1024;

const root = mkdtempSync(join(tmpdir(), "rockpool-reader-"));
after(() => rmSync(root, { recursive: true }));
const skip = ![EXT4, XFS].includes(statfsSync(root).type) && "needs ext4 or XFS";

test("a file that is opened during one long write has none of the bytes before it", {
  skip,
}, async () => {
  const ufs = new LocalUnderFileSystem(root);
  const path = join(root, "f");
  const bytes = Buffer.alloc(LENGTH_BYTES);
  writeFileSync(path, bytes);
  const file = await open(path, "r+");
  after(() => file.close());
  for (let version = 1; version <= 3; version++) {
    utimesSync(path, 1, 1);
    const writing = file.write(bytes.fill(version), 0, LENGTH_BYTES, 0);
    while (statSync(path).mtimeMs === 1000) await new Promise(setImmediate);
    const reader = await ufs.open(path);
    const last = new Uint8Array(1);
    await reader.read(last, LENGTH_BYTES - 1);
    await Promise.all([writing, reader.close()]);
    assert.equal(last[0], version);
  }
});

test("all readers of a version wait for its write in one slot", async (context) => {
  const limiter = new StoreLimiter(root);
  const readers = new LocalReaders(limiter);
  const files = [];
  for (const name of ["a", "b"]) {
    const path = join(root, name);
    writeFileSync(path, Buffer.alloc(1024 * 1024));
    for (let n = 0; n < SLOTS; n++) files.push(await openFile(path, async () => {}));
  }
  const run = context.mock.method(limiter, "run");
  const opened = await Promise.all(files.map((file) => readers.of(file, "/f")));
  assert.equal(run.mock.callCount(), 2);
  await Promise.all(opened.map((reader) => reader.close()));
});
