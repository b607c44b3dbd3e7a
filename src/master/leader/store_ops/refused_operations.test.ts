import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { Call } from "../../model/api.ts";
import { at, CREATE_FILE, STATUS } from "../../namespace/master_fixture.ts";
import { createMaster, REMOVE, rejects, root, writeAsync } from "../ufs_fixture.ts";

type Master = ReturnType<typeof createMaster>;
const call: Call = { ...root, operationId: { high: 1n, low: 2n } };
const CHANGES = {
  removal: ({ fileSystem }: Master, path: string) => fileSystem.remove(call, at(path), REMOVE),
  rename: ({ fileSystem }: Master, path: string) =>
    fileSystem.rename(call, at(path), at("/moved"), { isOverwrite: true }),
};
const has = ({ fileSystem }: Master, path: string) => fileSystem.exists(root, at(path), STATUS);

for (const [name, change] of Object.entries(CHANGES)) {
  test(`a ${name} that arrives after its repeat was refused leaves a newer file`, async () => {
    const master = createMaster();
    await rejects(change(master, "/f"), "NOT_FOUND");
    await writeAsync(master, "/f", [1]);
    await rejects(change(master, "/f"), "NOT_FOUND");
    assert.ok(await has(master, "/f"));
  });

  test(`a ${name} is repeated after a passing error, and may give its id to another path`, async () => {
    const master = createMaster();
    await rejects(change(master, "/missing"), "NOT_FOUND");
    await writeAsync(master, "/f", [1]);
    const { journal } = master;
    const propose = journal.propose.bind(journal);
    journal.propose = () => Promise.reject(new RockpoolError("RESOURCE_EXHAUSTED", "Too many"));
    await rejects(change(master, "/f"), "RESOURCE_EXHAUSTED");
    journal.propose = propose;
    await change(master, "/f");
    assert.ok(!(await has(master, "/f")));
  });
}

test("a refusal does not hold for a call with the same id and other options", async () => {
  const master = createMaster();
  const { fileSystem } = master;
  for (const path of ["/d/f", "/d/g"]) await writeAsync(master, path, [1]);
  const rename = (isOverwrite: boolean) =>
    fileSystem.rename(call, at("/d/f"), at("/d/g"), { isOverwrite });
  await rejects(rename(false), "ALREADY_EXISTS");
  await rename(true);
  const remove = (isRecursive: boolean) =>
    fileSystem.remove(call, at("/d"), { ...REMOVE, isRecursive });
  await rejects(remove(false), "FAILED_PRECONDITION");
  await remove(true);
  assert.ok(!(await has(master, "/d")));
});

test("a refusal holds for other connections than its own", async () => {
  const master = createMaster();
  const remove = (peer: string) => master.fileSystem.remove({ ...call, peer }, at("/f"), REMOVE);
  await rejects(remove("host:2"), "NOT_FOUND");
  await writeAsync(master, "/f", [1]);
  await rejects(remove("host:1"), "NOT_FOUND");
  await remove("host:2");
  assert.ok(!(await has(master, "/f")));
});

test("a creation that arrives after its repeat was refused leaves a name that was freed", async () => {
  const master = createMaster();
  const { fileSystem } = master;
  await writeAsync(master, "/f", [1]);
  await rejects(fileSystem.createFile(call, at("/f"), CREATE_FILE), "ALREADY_EXISTS");
  await fileSystem.remove(root, at("/f"), REMOVE);
  await rejects(fileSystem.createFile(call, at("/f"), CREATE_FILE), "ALREADY_EXISTS");
  assert.ok(!(await has(master, "/f")));
});
