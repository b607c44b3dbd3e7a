import assert from "node:assert/strict";
import { test } from "node:test";
import { Latch } from "../../../base/world/waiting.ts";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import type { Command } from "../../model/command.ts";
import {
  at,
  createMasterFixture,
  NO_CHANGE,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import { createMaster, newFolder, REMOVE, rejects, root } from "../ufs_fixture.ts";
import { UfsIntents } from "./ufs_intents.ts";
import { requireCapacity } from "./user_changes.ts";

test("only changes of the store are refused for which too many wait", async () => {
  const { fileSystem, state } = createMaster();
  const ufsUri = newFolder();
  const options = { isReadOnly: false, isShared: false, properties: new Map<string, string>() };
  await fileSystem.mount(root, at("/away"), { ...options, ufsUri, isRemount: false });
  const { view } = state;
  const away = view.mounts().at(at("/away"));
  const directory = view.walk(at("/away")).inodes.at(-1);
  assert.ok(away !== null && directory !== undefined);
  const intents = {
    pendingCount: 20_001,
    pendingAt: (mountId: number) => (mountId === away.mountId ? 20_001 : 0),
  };
  const ask = async (command: Command) => requireCapacity(intents, view, command);
  const removal = (path: string): Command => ({ kind: "removeUnchecked", path: at(path) });
  const seen = { path: at("/away/x"), id: directory.id, xattr: {} };
  const { owner, ...unchanged } = NO_CHANGE;
  const refused: readonly Command[] = [
    removal("/away/x"),
    { kind: "setAttribute", ids: [directory.id], owner: "o", ...unchanged },
    {
      ...{ kind: "ifUnchanged", seen },
      change: { kind: "remove", path: at("/away/x"), isRecursive: false, isAlluxioOnly: false },
    },
  ];
  for (const command of refused)
    await rejects(ask(command), "RESOURCE_EXHAUSTED", /wait for the under store of \/away, \//);
  await ask(removal("/other"));
  await ask({ kind: "updateMount", path: at("/away"), ...options, properties: [] });
});

test("a repeated change gets its first result although too many wait by now", async (t) => {
  const { fileSystem, put } = createMaster();
  put("a");
  const call = { ...root, operationId: { high: 1n, low: 2n } };
  const options = { isOverwrite: false };
  await fileSystem.rename(call, at("/a"), at("/b"), options);
  t.mock.getter(UfsIntents.prototype, "pendingCount", () => 20_001);
  t.mock.method(UfsIntents.prototype, "pendingAt", () => 20_001);
  await fileSystem.rename(call, at("/a"), at("/b"), options);
  await rejects(fileSystem.rename(root, at("/b"), at("/c"), options), "RESOURCE_EXHAUSTED");
});

for (const [socketsMax, expected] of [
  [40, 16],
  [90, 30],
] as const)
  test(`a bucket with ${socketsMax} connections gets ${expected} changes at once`, async (t) => {
    const s3 = new FakeS3();
    await s3.start();
    t.after(() => s3.stop());
    const ufs = new S3UnderFileSystem("/", { ...s3.options, socketsMax });
    const { fileSystem, storeChanges } = createMasterFixture({ ufs, rootUfsUri: "s3://bucket" });
    const paths = Array.from({ length: 40 }, (_, name) => at(`/${name}`));
    for (const path of paths) s3.put(path.slice(1), "x");
    for (const path of paths) await fileSystem.getStatus(root, path, STATUS);
    s3.asked = [];
    const [removals, answers] = [t.mock.method(ufs, "remove").mock, new Latch()];
    s3.gate = () => answers.wait().then(() => null);
    const removed = Promise.all(paths.map((path) => fileSystem.remove(root, path, REMOVE)));
    await until(() => storeChanges.pendingCount === paths.length && s3.asked.length >= expected);
    const runningCount = removals.callCount();
    answers.open();
    await removed;
    assert.deepEqual([runningCount, s3.texts], [expected, {}]);
  });
