import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Recovery } from "./recovery.ts";
import { type FileRow, sourceOf } from "./rows.ts";

test("a suspended mount refuses an older successor only if a draft has leases", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-recovery-"));
  const [recovery, program] = [new Recovery(folder, assert.ifError), join(folder, "program")];
  t.after(() => {
    recovery.disable();
    rmSync(folder, { recursive: true });
  });
  const rows = new Map<number, Partial<FileRow>>([[1, { draft: null }]]);
  recovery.log.register(
    "files",
    sourceOf(rows, (row) => row),
  );
  recovery.begin("own.js");
  recovery.protect(0, "0:1");
  const nameOlder = () => writeFileSync(program, `${process.execPath}\nolder.js\n`);
  nameOlder();
  assert.equal(recovery.prepareHandover(), null);
  for (const field of ["leasedDraft", "extentDraft"]) {
    rows.set(1, { draft: "volatile", [field]: {} });
    nameOlder();
    assert.equal(recovery.prepareHandover()?.status, "FAILED_PRECONDITION");
    assert.equal(readFileSync(program, "utf8").split("\n")[1], "own.js");
  }
  for (const successor of ["newer.js", null]) {
    recovery.folder.setSuccessor(successor);
    assert.equal(recovery.prepareHandover(), null);
  }
});
