import assert from "node:assert/strict";
import { appendFileSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { lockFolderAt } from "../../../base/world/folder_lock.ts";
import { replaceFile } from "../../../base/world/replace_file.ts";
import { run } from "../shell_fixture.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-s3-keys-"));
after(() => rmSync(folder, { recursive: true, force: true }));

test("s3 key add keeps the key that another command adds meanwhile", async () => {
  const path = join(folder, "keys");
  const key = (...words: string[]) => run("s3", "key", ...words, `-Drockpool.s3.keys.path=${path}`);
  const unlock = lockFolderAt(`${path}.lock`, { subject: "", remedy: "", onTakenOver: () => {} });
  const adding = key("add", "ann");
  assert.equal((await key("list")).exit, 0);
  await turn();
  replaceFile(path, `bob bob ${"s".repeat(40)}\n`, 0o600);
  unlock();
  assert.equal((await adding).exit, 0);
  assert.match((await key("list")).printed, /bob\tbob\nann\tann/);
  assert.deepEqual(readdirSync(folder), ["keys"]);
});

test("token remove keeps the token that another command adds meanwhile", async () => {
  const path = join(folder, "tokens");
  const token = (...words: string[]) =>
    run("token", ...words, `-Drockpool.edge.tokens.path=${path}`);
  await token("add", "ann");
  const unlock = lockFolderAt(`${path}.lock`, { subject: "", remedy: "", onTakenOver: () => {} });
  const removing = token("remove", "ann", "--file");
  assert.match((await token("list")).printed, /^ann\twrite\n$/m);
  await turn();
  appendFileSync(path, `bob read ${"b".repeat(48)}\n`);
  unlock();
  assert.equal((await removing).exit, 0);
  assert.match((await token("list")).printed, /^bob\tread\n$/m);
});
