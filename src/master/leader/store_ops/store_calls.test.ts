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
import { StoreCalls } from "./store_calls.ts";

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
  const calls = new StoreCalls(() => ufs, new Replica().state.view);
  const ufsFingerprint = (await ufs.status(ufsPath))?.fingerprint ?? "";
  const attempt = {
    intentId: 1,
    confirm: async () => {},
    mayBeDone: true,
    madeMs: 0,
    waitedMs: () => 0,
  };
  const attributes = { ufsPath, owner: null, group: null, mode: 0o600 };
  await assert.rejects(calls.carryOut({ kind: "setAttributes", ...attributes }, attempt), /EIO/);
  const file = { ufsPath, ufsFingerprint, lengthBytes: 4, isExact: true };
  await calls.carryOut({ kind: "removeFile", ...file }, attempt);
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
