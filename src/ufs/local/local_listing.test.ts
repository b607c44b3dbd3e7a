import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { LocalUnderFileSystem } from "./local_ufs.ts";

const root = mkdtempSync(join(tmpdir(), "rockpool-listing-"));
const folder = join(root, "d");
const away = join(root, "away");
const ufs = new LocalUnderFileSystem(root);

before(() => {
  mkdirSync(folder);
  for (let number = 1000; number < 2005; number++) writeFileSync(join(folder, `f${number}`), "");
});
after(() => rmSync(root, { recursive: true }));

test("each piece but the last names the next file, and removed files are left out", async () => {
  const pieces: unknown[] = [];
  const isThere = await ufs.listInPieces(folder, async (children, limit) => {
    pieces.push([children.length, limit]);
    rmSync(join(folder, "f2001"), { force: true });
  });
  assert.equal(isThere, true);
  assert.deepEqual(pieces.flat(), [1000, "f2000", 4, undefined]);
});

test("a folder that vanishes half way is no directory", async () => {
  assert.equal(await ufs.listInPieces(folder, async () => renameSync(folder, away)), false);
  renameSync(away, folder);
});

test("a listing fails when an empty folder takes the place of its own half way", async () => {
  const listing = ufs.listInPieces(folder, async () => {
    renameSync(folder, away);
    mkdirSync(folder);
  });
  await assert.rejects(listing, {
    status: "UNAVAILABLE",
    message: / was replaced while it was listed$/,
  });
});
