import assert from "node:assert/strict";
import {
  chmodSync,
  existsSync,
  fstatSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { LocalUnderFileSystem } from "../../../ufs/local/local_ufs.ts";
import { Replica } from "../../commands/state_fixture.ts";
import type { StoreAction } from "../../model/intent.ts";
import { execute } from "./store_calls.ts";

test("a repeated removal takes a file that cannot be synced", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "rockpool-calls-"));
  t.after(() => rmSync(root, { recursive: true }));
  const ufsPath = join(root, "damaged");
  writeFileSync(ufsPath, "text");
  const handle = await open(root);
  await handle.close();
  t.mock.method(Object.getPrototypeOf(handle), "sync", async function (this: FileHandle) {
    if (fstatSync(this.fd).isFile()) throw Object.assign(new Error("EIO"), { code: "EIO" });
  });
  const ufs = new LocalUnderFileSystem(root);
  const ufsFingerprint = (await ufs.status(ufsPath))?.fingerprint ?? "";
  const { view } = new Replica().state;
  const attempt = { store: ufs, view, confirm() {}, mayBeDone: true, madeMs: 0 };
  const run = (action: StoreAction) => execute(attempt, { action }, async () => {});
  const attributes = { ufsPath, owner: null, group: null, mode: 0o600 };
  await assert.rejects(run({ kind: "setAttributes", ...attributes }), /EIO/);
  await run({ kind: "removeVersions", ufsPath, versions: [{ ufsFingerprint, lengthBytes: 4 }] });
  assert.equal(existsSync(ufsPath), false);
});

test("a folder keeps its sticky and set-group-id bits when its mode changes", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "rockpool-calls-"));
  t.after(() => rmSync(root, { recursive: true }));
  chmodSync(root, 0o3775);
  await new LocalUnderFileSystem(root).setMode(root, 0o777);
  assert.equal(statSync(root).mode & 0o7777, 0o3777);
});

test("a new folder keeps the set-group-id bit that it inherits", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "rockpool-calls-"));
  t.after(() => rmSync(root, { recursive: true }));
  chmodSync(root, 0o3775);
  const [ours, theirs] = [join(root, "ours"), join(root, "theirs")];
  await new LocalUnderFileSystem(root).createDirectory(ours, { owner: "", group: "", mode: 0o700 });
  mkdirSync(theirs, 0o700);
  assert.equal(statSync(ours).mode, statSync(theirs).mode);
});
