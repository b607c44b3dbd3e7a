import assert from "node:assert/strict";
import { test } from "node:test";
import { at, callBy, ROOT_USER, STATUS } from "../../namespace/master_fixture.ts";
import { append, beginAppend, createMaster, root } from "../ufs_fixture.ts";

test("a fenced writer aborts its edit, so that the next one need not wait", async () => {
  const master = createMaster();
  master.put("f");
  const status = () => master.fileSystem.getStatus(root, at("/f"), STATUS);
  const edit = await beginAppend(master, (await status()).id);
  const fenced = callBy({ guard: { sessionId: 7n, nodes: [] }, ...ROOT_USER });
  await assert.rejects(master.edits.commit(fenced, edit), { reason: "SESSION_ENDED" });
  await master.edits.abort(fenced, edit);
  await append(master, edit.fileId);
  assert.equal((await status()).lengthBytes, 2);
});
