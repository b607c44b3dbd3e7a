import assert from "node:assert/strict";
import { test } from "node:test";
import type { StatusOptions } from "../client/options.ts";
import { CALLER, mountFake } from "./mount_fixture.ts";

test("fsync polls masters that ignore awaitsPersist, and close does not wait", async (t) => {
  const { files, view } = await mountFake();
  const { handle } = await files.create(view.nodes.root, "f", { mode: 0o600, flags: 2 }, CALLER);
  const client = await view.as(CALLER, async (one) => one);
  const getStatus = client.getStatus.bind(client);
  let polls = 0;
  t.mock.method(client, "getStatus", async (path: string, options?: StatusOptions) => {
    if (options?.awaitsPersist === true) polls += 1;
    const persistence = polls < 3 ? "TO_BE_PERSISTED" : "PERSISTED";
    return { ...(await getStatus(path, options)), persistence };
  });
  await files.write(handle, 0, Buffer.from("bytes"));
  await files.flush(handle, CALLER);
  assert.equal(polls, 0);
  await files.fsync(handle);
  assert.equal(polls, 3);
  await files.release(handle);
});
