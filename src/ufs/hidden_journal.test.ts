import assert from "node:assert/strict";
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { UnderStores } from "./configured/under_stores.ts";
import { hidingJournal } from "./hidden_journal.ts";
import { joinPieces } from "./under_file_system.ts";

const MAKING = { owner: "", group: "", mode: 0o755 };

/** A store with a journal and a user's file in `a/j`, opened as `real` or as `link`. */
function scene(t: TestContext, spelling: string) {
  const top = realpathSync(mkdtempSync(join(tmpdir(), "hidden-journal-")));
  t.after(() => rmSync(top, { recursive: true }));
  const folder = join(top, "real/a/j");
  mkdirSync(join(folder, "group/log"), { recursive: true });
  for (const name of ["id", "group/log/1", "group-data"]) writeFileSync(join(folder, name), name);
  symlinkSync(join(top, "real"), join(top, "link"));
  const stores = new UnderStores();
  const open = hidingJournal((uri) => stores.at(uri), {
    folders: [`file://${folder}/`],
    isOwn: (name) => name === "id" || name === "group",
    isAlias: () => false,
  });
  const root = join(top, spelling);
  return { store: open(root, null), root, j: join(root, "a/j") };
}

for (const spelling of ["real", "link"])
  test(`a journal is not shown, changed or removed through its store (${spelling})`, async (t) => {
    const { store, root, j } = scene(t, spelling);
    const { paging } = store.capabilities;
    assert.ok(paging !== undefined);
    for (const listed of [store.list(j), joinPieces((take) => paging.listInPieces(j, take))])
      assert.deepEqual(
        (await listed)?.map(({ name }) => name),
        ["group-data"],
      );
    assert.equal(await store.status(`${j}/group/log/1`), null);
    assert.equal(await store.list(`${j}/group`), null);
    await assert.rejects(store.open(`${j}/id`), { status: "NOT_FOUND" });
    assert.equal(await store.remove(`${j}/group`, true), false);
    const changes = [
      () => store.remove(j, true),
      () => store.remove(`${root}/a`, true),
      () => store.removeKnown(j, { child: () => "file" }),
      () => store.rename(`${root}/a`, `${root}/b`),
      () => store.rename(`${j}/group-data`, `${j}/group/log/2`),
      () => store.create(`${j}/id`, { ...MAKING, replaces: true }),
      () => store.createDirectory(`${j}/group/log/2`, MAKING),
      () => store.setMode(`${j}/id`, 0),
      () => store.setMode(j, 0),
      () => store.setMode(root, 0),
      () => store.setMode(`${root}/a`, 0o577),
      () => store.setOwner(`${j}/id`, "nobody", ""),
    ];
    for (const change of changes) await assert.rejects(change, /the masters' journal/);
    assert.equal(readFileSync(`${j}/group/log/1`, "utf8"), "group/log/1");
  });

test("a directory above a journal takes a mode that keeps its owner's rights", async (t) => {
  const { store, root } = scene(t, "real");
  await store.setMode(`${root}/a`, 0o777);
  assert.equal(statSync(`${root}/a`).mode & 0o777, 0o777);
  await store.setOwner(`${root}/a`, "", "");
});

test("files beside a journal stay usable", async (t) => {
  const { store, root, j } = scene(t, "real");
  await store.createDirectory(`${j}/backups`, MAKING);
  await store.rename(`${j}/group-data`, `${j}/backups/id`);
  assert.equal((await store.status(`${j}/backups/id`))?.lengthBytes, 10);
  await store.setMode(`${j}/backups`, 0o700);
  assert.equal(statSync(`${j}/backups`).mode & 0o777, 0o700);
  await store.rename(`${j}/backups`, `${root}/ab`);
  assert.equal(await store.remove(`${root}/ab`, true), true);
});

for (const [spelling, shown, hidden] of [
  ["real/a", ["j"], "j/id"],
  ["real/a/j", ["group-data"], "id"],
  ["link/a/j", ["group-data"], "group"],
  ["real/a/j/group", [], "log"],
  ["link/a/j/group/log", [], "1"],
] as const)
  test(`a mount of ${spelling} shows its root, and nothing of a journal in a/j`, async (t) => {
    const { store, root } = scene(t, spelling);
    assert.notEqual(await store.status(root), null);
    assert.deepEqual(
      (await store.list(root))?.map(({ name }) => name),
      shown,
    );
    assert.equal(await store.remove(`${root}/${hidden}`, true), false);
    await assert.rejects(store.createDirectory(`${root}/${hidden}`, MAKING), /masters' journal/);
  });

test("a mount of another directory in the journal's folder is left alone", async (t) => {
  const { store, root } = scene(t, "real/a/j/data");
  mkdirSync(root);
  await store.createDirectory(`${root}/id`, MAKING);
  await store.setMode(root, 0o700);
  assert.equal((await store.list(root))?.length, 1);
});
