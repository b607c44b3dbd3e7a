import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { UfsStatus } from "../under_file_system.ts";
import { holdFolder } from "./held_folder.ts";
import { LocalWriter } from "./local_writer.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-writer-"));
after(() => rmSync(folder, { recursive: true, force: true }));
const PIECE = Buffer.alloc(3 * 1024 * 1024, "bytes");

/** @param syncOf the sync that runs while the file grows */
async function writerOf(name: string, syncOf: (sync: () => Promise<void>) => Promise<void>) {
  const temporary = join(folder, `${name}.tmp`);
  const path = join(folder, name);
  const handle = await open(temporary, "wx");
  const sync = handle.datasync.bind(handle);
  handle.datasync = () => syncOf(sync);
  const file = { handle, temporary, path, folder: await holdFolder(folder) };
  const writer = new LocalWriter({ ...file, forget: () => {} }, async () => {
    await handle.close();
    renameSync(temporary, path);
    return { name } as UfsStatus; // the writer only passes it on
  });
  return { writer, temporary, path };
}

test("a long file is synced while it grows, one sync at a time", async () => {
  let [running, most, count] = [0, 0, 0];
  const { writer, path } = await writerOf("long", async (sync) => {
    running += 1;
    count += 1;
    most = Math.max(most, running);
    await sync();
    running -= 1;
  });
  for (let piece = 0; piece < 8; piece++) await writer.write(PIECE);
  await writer.commit();
  assert.deepEqual([running, most], [0, 1]);
  assert.ok(count > 0);
  assert.ok(readFileSync(path).equals(Buffer.concat(Array.from({ length: 8 }, () => PIECE))));
});

test("a disk that fails in between fails the commit, although the last sync would succeed", async () => {
  const { writer, path, temporary } = await writerOf("failed", async () => {
    throw Object.assign(new Error("EIO: i/o error, fdatasync"), { code: "EIO" });
  });
  for (let piece = 0; piece < 3; piece++) await writer.write(PIECE);
  await assert.rejects(writer.commit(), /EIO/);
  assert.deepEqual([existsSync(path), existsSync(temporary)], [false, false]);
});
