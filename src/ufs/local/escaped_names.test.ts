import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import * as fc from "fast-check";
import { escaped, unescaped } from "./escaped_names.ts";
import { KnownDisks } from "./known_disks.ts";
import { LocalUnderFileSystem } from "./local_ufs.ts";

test("any bytes come back from their escaped name", () => {
  return fc.assert(
    fc.property(fc.uint8Array(), (bytes) => unescaped(escaped(Buffer.from(bytes))).equals(bytes)),
  );
});

test("valid names stay, and escapes of valid characters name no second file", () => {
  for (const name of ["café", "100%E9", "a\ufffdb", "\ufffd%C3\ufffd%A9", "\ufffd%e9"]) {
    assert.equal(escaped(Buffer.from(name)), name);
    assert.deepEqual(unescaped(name), Buffer.from(name));
  }
});

test("files and folders with Latin-1 names are read, written, renamed and removed", async (t) => {
  const top = mkdtempSync(join(tmpdir(), "rockpool-names-"));
  t.after(() => rmSync(top, { recursive: true }));
  const root = join(top, "store");
  const latin1 = (path: string) => Buffer.from(root + path, "latin1");
  mkdirSync(latin1("/é"), { recursive: true });
  writeFileSync(latin1("/é/café"), "old");
  const ufs = new LocalUnderFileSystem(root, { disks: new KnownDisks(join(top, "disks")) });
  const [folder, name] = [`${root}/\ufffd%E9`, "caf\ufffd%E9"];
  assert.deepEqual(
    (await ufs.list(folder))?.map((one) => [one.name, one.lengthBytes]),
    [[name, 3]],
  );
  const reader = await ufs.open(`${folder}/${name}`);
  assert.equal(await reader.read(new Uint8Array(9), 0), 3);
  await reader.close();
  const writer = await ufs.create(`${folder}/${name}2`, { owner: "", group: "", mode: 0o644 });
  await writer.commit();
  await ufs.setMode(`${folder}/${name}2`, 0o600);
  await ufs.rename(`${folder}/${name}`, `${folder}/plain`);
  assert.deepEqual(readdirSync(latin1("/é"), "latin1").sort(), ["café2", "plain"]);
  assert.equal(await ufs.removeKnown(folder, { child: () => "file" }), null);
  assert.deepEqual(readdirSync(root), []);
});
