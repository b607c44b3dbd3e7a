import assert from "node:assert/strict";
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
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
  const open = hidingJournal((uri) => stores.at(uri), [`file://${folder}/id`, `${folder}//group`]);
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
    ];
    for (const change of changes) await assert.rejects(change, /the masters' journal/);
    assert.equal(readFileSync(`${j}/group/log/1`, "utf8"), "group/log/1");
  });

test("files beside a journal stay usable", async (t) => {
  const { store, root, j } = scene(t, "real");
  await store.createDirectory(`${j}/backups`, MAKING);
  await store.rename(`${j}/group-data`, `${j}/backups/id`);
  assert.equal((await store.status(`${j}/backups/id`))?.lengthBytes, 10);
  await store.rename(`${j}/backups`, `${root}/ab`);
  assert.equal(await store.remove(`${root}/ab`, true), true);
});
