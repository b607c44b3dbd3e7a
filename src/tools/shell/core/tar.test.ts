import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { writeArchive } from "./tar.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-tar-"));
const { signal } = new AbortController();
after(() => rmSync(folder, { recursive: true, force: true }));

test("the system's tar unpacks an archive made with writeArchive()", async () => {
  const long = `${"d".repeat(90)}/${"e".repeat(50)}/file`;
  const files: readonly (readonly [string, Buffer])[] = [
    ["empty", Buffer.alloc(0)],
    ["a/b.txt", Buffer.from("hello\n")],
    ["ä/ö", Buffer.alloc(512, 1)],
    ["x".repeat(200), Buffer.alloc(3_000_000, 3)],
    [long, Buffer.alloc(513, 2)],
  ];
  async function* all() {
    for (const [path, bytes] of files) yield { path, bytes, modifiedMs: 1_700_000_000_000 };
  }
  const archive = join(folder, "x.tar.gz");
  await writeArchive(archive, all(), signal);
  execFileSync("tar", ["-xzf", archive, "-C", folder]);
  for (const [path, bytes] of files) assert.deepEqual(readFileSync(join(folder, path)), bytes);
  const { mode, mtimeMs } = statSync(join(folder, long));
  assert.deepEqual([mode & 0o777, mtimeMs], [0o600, 1_700_000_000_000]);
});

test("writeArchive() fails with its source and with its target", async () => {
  async function* failing() {
    yield { path: "a", bytes: Buffer.from("a"), modifiedMs: 0 };
    throw new Error("no more");
  }
  await assert.rejects(writeArchive(join(folder, "y.tar.gz"), failing(), signal), /no more/);
  async function* one() {
    yield { path: "a", bytes: Buffer.alloc(3_000_000), modifiedMs: 0 };
  }
  await assert.rejects(writeArchive(join(folder, "no/y.tar.gz"), one(), signal), /ENOENT/);
});
