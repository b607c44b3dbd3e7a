import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { loadLibc } from "./libc.ts";

const EXT4_AND_XFS = [0xef53, 0x5846_5342];
const skip = process.platform !== "linux" || !EXT4_AND_XFS.includes(fs.statfsSync(tmpdir()).type);

test("cached pages are read at once, and nothing goes to the device", { skip }, async (t) => {
  const libc = await loadLibc();
  const folder = fs.mkdtempSync(join(tmpdir(), "rockpool-libc-"));
  const [path, bytes, into] = [join(folder, "file"), randomBytes(300_000), Buffer.alloc(200_000)];
  fs.writeFileSync(path, bytes);
  const descriptor = fs.openSync(path, "r");
  t.after(() => {
    fs.closeSync(descriptor);
    fs.rmSync(folder, { recursive: true });
  });
  fs.utimesSync(path, 1, 2);

  assert.equal(libc.readCached(descriptor, into, 100_000), true);
  assert.ok(into.equals(bytes.subarray(100_000)));
  assert.equal(libc.readCached(descriptor, into, 100_001), false, "the file ends before");
  assert.equal(fs.statSync(path).atimeMs, 1000);

  fs.fsyncSync(descriptor);
  execFileSync("dd", [`if=${path}`, "iflag=nocache", "count=0", "status=none"]);
  const { fsRead } = process.resourceUsage();
  assert.equal(libc.readCached(descriptor, into, 0), false);
  assert.equal(process.resourceUsage().fsRead, fsRead);
});
