import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { at, STATUS, until } from "../../namespace/master_fixture.ts";
import { GIVEN_UP } from "../store_ops/store_attempt.ts";
import { createMaster, list, rejects, root, writeAsync } from "../ufs_fixture.ts";

type Fixture = ReturnType<typeof createMaster>;

/** The next file to persist, and where its temporary file is to be, from the root of the store. */
function nextOf({ persistQueue, root: folder }: Fixture) {
  const [task] = persistQueue.pending(1, null);
  assert.ok(task !== undefined);
  const directory = task.tempUfsPath.slice(folder.length, task.tempUfsPath.lastIndexOf("/"));
  return { task, directory: directory === "" ? "/" : directory };
}

/** Writes the file as a worker does, and reports it. @param meanwhile happens before the report */
async function persist(fixture: Fixture, meanwhile = async () => {}): Promise<void> {
  const { task } = nextOf(fixture);
  const { tempUfsPath, fileId } = task;
  fixture.put(tempUfsPath.slice(fixture.root.length + 1), "0123456789");
  await meanwhile();
  const report = { lengthBytes: 10, ufsFingerprint: "", tempUfsPath };
  await fixture.persistQueue.persisted(fileId, report);
}

const DENIED = new RockpoolError("PERMISSION_DENIED", "The root belongs to somebody else");

test("a file that its store does not take in the root of the mount is written closer to its name", async () => {
  const fixture = createMaster();
  const { persistQueue, fileSystem, put } = fixture;
  put("warehouse/team/there");
  await list(fixture, "/", { isRecursive: true });
  await writeAsync(fixture, "/warehouse/team/new/f", [10]);
  assert.equal(nextOf(fixture).directory, "/");
  const passing = ["UNAVAILABLE", "ABORTED"] as const;
  for (const error of [...passing.map((status) => new RockpoolError(status, "")), GIVEN_UP]) {
    persistQueue.notWritten?.(nextOf(fixture).task, error);
    assert.equal(nextOf(fixture).directory, "/");
  }
  const first = nextOf(fixture).task;
  persistQueue.notWritten?.(first, DENIED);
  persistQueue.notWritten?.(first, DENIED); // so says another worker
  assert.equal(nextOf(fixture).directory, "/warehouse");
  for (const _ of [1, 2]) {
    persistQueue.notWritten?.(nextOf(fixture).task, DENIED);
    assert.equal(nextOf(fixture).directory, "/warehouse/team", "the store has no /new yet");
  }
  await persist(fixture);
  const { persistence } = await fileSystem.getStatus(root, at("/warehouse/team/new/f"), STATUS);
  assert.equal(persistence, "PERSISTED");
  await writeAsync(fixture, "/warehouse/team/new/g", [10]);
  assert.equal(nextOf(fixture).directory, "/warehouse/team", "known from the first file");
  await fileSystem.rename(root, at("/warehouse/team"), at("/warehouse/moved"), {
    isOverwrite: false,
  });
  assert.equal(nextOf(fixture).directory, "/warehouse/moved");
  await persist(fixture);
  assert.deepEqual(readdirSync(`${fixture.root}/warehouse/moved`), ["new", "there"]);
  await writeAsync(fixture, "/elsewhere/f", [10]);
  assert.equal(nextOf(fixture).directory, "/");
});

test("a file that may not be moved out of the root leaves nothing there, and is written in its zone", async () => {
  const fixture = createMaster();
  const { ufs, put } = fixture;
  put("zone/there");
  await list(fixture, "/", { isRecursive: true });
  ufs.before = (call) => {
    const [kind, from = "", to = ""] = call.split(" ");
    const isInto = to.includes("/zone/") && !from.includes("/zone/");
    if (kind === "rename" && isInto)
      throw new RockpoolError("FAILED_PRECONDITION", `${from} can't be moved into a zone`);
  };
  await writeAsync(fixture, "/zone/f", [10]);
  await rejects(persist(fixture), "FAILED_PRECONDITION", /into a zone/);
  await until(() => readdirSync(fixture.root).length === 1);
  assert.equal(nextOf(fixture).directory, "/zone");
  await persist(fixture);
  assert.deepEqual(readdirSync(`${fixture.root}/zone`), ["f", "there"]);
  await writeAsync(fixture, "/zone/g", [10]);
  const { task } = nextOf(fixture);
  fixture.persistQueue.notWritten?.(task, new RockpoolError("NOT_FOUND", "/zone is gone"));
  assert.equal(nextOf(fixture).directory, "/");
});

test("a temporary file that was moved with its directory is found there", async () => {
  const fixture = createMaster();
  const { persistQueue, fileSystem, put } = fixture;
  put("old/there");
  await list(fixture, "/", { isRecursive: true });
  await writeAsync(fixture, "/old/f", [10]);
  persistQueue.notWritten?.(nextOf(fixture).task, DENIED);
  assert.equal(nextOf(fixture).directory, "/old");
  await persist(fixture, () =>
    fileSystem.rename(root, at("/old"), at("/new"), { isOverwrite: false }),
  );
  assert.deepEqual(readdirSync(`${fixture.root}/new`), ["f", "there"]);
  assert.deepEqual(readdirSync(fixture.root), ["new"]);
});
