import assert from "node:assert/strict";
import { test } from "node:test";
import type { Call } from "../../model/api.ts";
import { at, CREATE_FILE, LIST, STATUS, until } from "../../namespace/master_fixture.ts";
import { createMaster, list, root, whileBusy } from "../ufs_fixture.ts";

const now: Call = { ...root, syncIntervalMs: 0 };
type Master = ReturnType<typeof createMaster>;

async function listedMaster(): Promise<Master> {
  const master = createMaster();
  master.put("d/f", "one");
  await list(master, "/d");
  return master;
}

test("a file is compared with the store while clients keep changing its directory", async () => {
  const master = await listedMaster();
  master.put("d/f", "other");
  const status = await whileBusy(master, () =>
    master.fileSystem.getStatus(now, at("/d/f"), STATUS),
  );
  assert.equal(status.lengthBytes, 5);
});

test("a directory is compared with the store while clients keep changing it", async () => {
  const master = await listedMaster();
  master.put("d/g");
  const paths = await whileBusy(master, async () => {
    const found: string[] = [];
    for await (const batch of master.fileSystem.listStatus(now, at("/d"), LIST))
      found.push(...batch.map(({ path }) => path));
    return found;
  });
  assert.deepEqual(paths.slice(-2), ["/d/f", "/d/g"]);
});

test("a new file of the store is found while clients keep changing its directory", async () => {
  const master = await listedMaster();
  master.put("d/g");
  assert.ok(await whileBusy(master, () => master.fileSystem.exists(root, at("/d/g"), STATUS)));
});

test("lookups in a busy directory take one entry each, and delay no change", async () => {
  const master = await listedMaster();
  const { journal, fileSystem } = master;
  const names = ["g", "h", "i", "j"];
  for (const name of names) master.put(`d/${name}`);
  const commit = journal.propose.bind(journal);
  const onTheirWay: (() => void)[] = [];
  journal.propose = (payload) =>
    new Promise((resolve) => onTheirWay.push(() => resolve(commit(payload))));
  const commitSome = async (count: number) => {
    for (const apply of onTheirWay.splice(0, count)) apply();
    await new Promise(setImmediate);
  };
  const create = (path: string) => fileSystem.createFile(root, at(path), CREATE_FILE);
  const changes = [create("/d/a")];
  await until(() => onTheirWay.length === 1);
  const lookups = names.map((name) => fileSystem.exists(root, at(`/d/${name}`), STATUS));
  await until(() => onTheirWay.length === 1 + names.length);
  changes.push(create("/d/b"));
  await until(() => onTheirWay.length === 2 + names.length);
  await commitSome(Infinity);
  assert.deepEqual(onTheirWay, []);
  await Promise.all(changes);
  assert.deepEqual(await Promise.all(lookups), [true, true, true, true]);
});

for (const before of [null, "one"])
  test(`a lookup with the interval 0 does not take the answer (${before}) to an earlier one`, async () => {
    const { ufs, put, fileSystem } = await listedMaster();
    if (before !== null) put("d/g", before);
    const status = ufs.status.bind(ufs);
    const answers: (() => void)[] = [];
    ufs.status = async (path) => {
      const found = await status(path);
      if (answers.length === 0) await new Promise<void>((resolve) => answers.push(resolve));
      return found;
    };
    const earlier = fileSystem.exists(root, at("/d/g"), STATUS);
    await until(() => answers.length === 1);
    put("d/g", "other");
    const later = fileSystem.getStatus(now, at("/d/g"), STATUS);
    await new Promise(setImmediate);
    answers[0]?.();
    assert.equal((await later).lengthBytes, 5);
    await earlier;
  });

test("an eviction just ahead of a listing's last entry hides the file from no listing", async () => {
  const master = createMaster();
  const { journal, fileSystem } = master;
  master.put("d/f");
  await fileSystem.exists(root, at("/d/f"), STATUS);
  const commit = journal.propose.bind(journal);
  const inFlight: (() => void)[] = [];
  journal.propose = (payload) =>
    new Promise((resolve) => inFlight.push(() => resolve(commit(payload))));
  const evicted = fileSystem.remove(root, at("/d/f"), { isRecursive: false, isAlluxioOnly: true });
  await until(() => inFlight.length === 1);
  const offset = { kind: "afterName", name: "g" } as const;
  const page = fileSystem.listStatusPartial(root, at("/d"), {
    ...LIST,
    offset,
    batchSize: 1,
    prefix: "",
  });
  await until(() => inFlight.length === 2);
  journal.propose = commit;
  for (const apply of inFlight) apply();
  await Promise.all([evicted, page]);
  assert.deepEqual(await list(master, "/d"), ["/d/f"]);
});
