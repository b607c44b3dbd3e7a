import assert from "node:assert/strict";
import { test } from "node:test";
import { CALLER, mountFake } from "./mount_fixture.ts";
import { MountedFiles } from "./mounted_files.ts";
import { OPEN_MODE } from "./protocol.ts";
import type { FuseRequest } from "./request.ts";

test("a stop waits until a removed file that was just closed is gone", async () => {
  const { cluster, clients, view, spool, notes, unfinished } = await mountFake();
  const files = new MountedFiles(view, { spool, unfinished: notes }, (one) =>
    assert.fail(one.kind),
  );
  const ask = (node: number, operation: FuseRequest["operation"]) =>
    files.answer({ ...CALLER, unique: 1, node, operation });
  await clients.use("root", (client) => client.writeFile("/f", Buffer.alloc(5 << 20)));
  const { root } = view.nodes;
  const node = await view.lookup(root, "f", CALLER);
  await ask(node.id, { kind: "open", flags: OPEN_MODE.READ_ONLY });
  await ask(root.id, { kind: "unlink", name: "f" });
  assert.match([...cluster.files.keys()].join(), /rockpool-mount/);
  const released = ask(node.id, { kind: "release", handle: 1 });
  await files.close({ areClosed: true });
  assert.deepEqual([[...cluster.files.keys()], unfinished.size], [["/"], 0]);
  await released;
});
