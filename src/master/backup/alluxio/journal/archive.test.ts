import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { gzipSync } from "node:zlib";
import { DecodeError } from "../../../../base/common/bytes.ts";
import { unpackArchive } from "./archive.ts";

const root = mkdtempSync(join(tmpdir(), "rockpool-archive-"));
after(() => rmSync(root, { recursive: true }));

const TABLE = randomBytes(700_000);
mkdirSync(join(root, "rocks"));
writeFileSync(join(root, "rocks/1.sst"), TABLE);
writeFileSync(join(root, "rocks/LOCK"), "");
symlinkSync("1.sst", join(root, "rocks/link"));
const TAR = execFileSync("tar", ["-c", "-C", root, "rocks"]);

async function unpacked(packed: Buffer): Promise<string> {
  const [folder, pieces] = [mkdtempSync(join(root, "into-")), [packed]];
  await unpackArchive(async () => pieces.shift() ?? null, folder);
  return folder;
}

test("unpackArchive() writes only regular files, and all into one folder", async () => {
  const folder = await unpacked(gzipSync(TAR));
  assert.deepEqual(readdirSync(folder).sort(), ["1.sst", "LOCK"]);
  assert.ok(TABLE.equals(readFileSync(join(folder, "1.sst"))));
});

test("unpackArchive() refuses an archive that is cut off or damaged", async () => {
  for (const packed of [
    gzipSync(TAR).subarray(0, 400_000),
    gzipSync(TAR.subarray(0, 400_000)),
    gzipSync(Buffer.from(TAR).fill(0x41, 512, 520)),
  ])
    await assert.rejects(unpacked(packed), DecodeError);
});
