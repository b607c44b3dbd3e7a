import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { ROOT_PATH } from "../../base/common/path.ts";
import { createMaster, list } from "../leader/ufs_fixture.ts";
import { callBy, ROOT_USER } from "../namespace/master_fixture.ts";

test("a journal that was loaded leaves the namespace once its store hides it, and nothing else", async () => {
  const master = createMaster();
  const { state, fileSystem } = master;
  for (const name of ["journal/own/log", "journal/data"]) master.put(name);
  assert.deepEqual(await list(master, "/journal"), ["/journal/data", "/journal/own"]);
  const folder = `${state.view.mounts().resolve(ROOT_PATH).ufsPath}/journal`;
  for (const name of ["own", "data"]) rmSync(`${folder}/${name}`, { recursive: true });
  const call = { ...callBy(ROOT_USER), syncIntervalMs: 0 };
  const uris = [`${folder}/own`, `${folder}/never-loaded`, "/outside/of/all/mounts"];
  await state.migration.dropLoadedJournal(state.view, uris, (path) =>
    fileSystem.exists(call, path, { loadMetadata: "once" }),
  );
  assert.deepEqual(await list(master, "/journal"), ["/journal/data"]);
});
