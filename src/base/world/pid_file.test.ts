import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { PidFile } from "./pid_file.ts";
import { mountTmpfs, NO_TMPFS } from "./tmpfs_fixture.ts";

test("PidFile.note() replaces an earlier process on a full disk, and fails without one", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "pid-file-"));
  const unmount = mountTmpfs(folder, 64 * 1024);
  t.after(() => {
    unmount?.();
    rmSync(folder, { recursive: true });
  });
  if (unmount === null) return t.skip(NO_TMPFS);
  const file = new PidFile(join(folder, "pid"));
  writeFileSync(file.path, "99999999 999999999999999\n");
  assert.throws(() => writeFileSync(join(folder, "log"), Buffer.alloc(1 << 20)), /ENOSPC/);
  file.note(process.pid);
  assert.equal(file.running()?.pid, process.pid);
  assert.throws(() => new PidFile(join(folder, "new")).note(process.pid), /ENOSPC/);
  assert.deepEqual(readdirSync(folder).sort(), ["log", "pid"]);
});
