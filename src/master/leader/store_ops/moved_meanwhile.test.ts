/** Files and directories that are moved while their under store is asked or changed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  at,
  CREATE_FILE,
  callBy,
  ROOT_USER,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import { createMaster, list, REMOVE, rejects, root } from "../ufs_fixture.ts";

const TO_FREE = { isOverwrite: false };

test("a file is not created under the name of one that came with another directory", async () => {
  const { put, ufs, root: path, state, fileSystem } = createMaster();
  put("d/other");
  put("new/f", "precious");
  for (const name of ["/d", "/new"]) await fileSystem.getStatus(root, at(name), STATUS);
  let isAnswered = false;
  let swap: Promise<void> | null = null;
  ufs.before = async (call) => {
    if (call === `rename ${path}/new ${path}/d`) await until(() => isAnswered);
    if (call !== `status ${path}/d/f` || swap !== null) return;
    await fileSystem.rename(root, at("/d"), at("/old"), TO_FREE);
    swap = fileSystem.rename(root, at("/new"), at("/d"), TO_FREE);
    await until(() => !state.view.reservations().isEmpty);
  };
  const status = ufs.status.bind(ufs);
  ufs.status = async (place) => {
    const found = await status(place);
    if (place === `${path}/d/f`) isAnswered = true;
    return found;
  };
  await rejects(fileSystem.createFile(root, at("/d/f"), CREATE_FILE), "ALREADY_EXISTS");
  await swap;
  assert.deepEqual(await list({ fileSystem }, "/d"), ["/d/f"]);
});

test("a repeated creation whose file others have removed says that it was made", async () => {
  const first = createMaster();
  const call = callBy(ROOT_USER, { high: 1n, low: 1n });
  await list(first, "/");
  first.journal.weather = "lostAfterApply";
  await rejects(first.fileSystem.createFile(call, at("/f"), CREATE_FILE), "UNAVAILABLE");
  const { fileSystem } = first.takeOver();
  await fileSystem.remove(root, at("/f"), REMOVE);
  await rejects(fileSystem.createFile(call, at("/f"), CREATE_FILE), "ABORTED", /was created/);
  assert.deepEqual(await list({ fileSystem }, "/"), []);
});
