import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeCluster } from "../../../test/fake_cluster.ts";
import { FileSystem } from "../../client/file_system.ts";
import { copyTree } from "./copy_tree.ts";

test("a forced copy replaces another file, but not its own original", async () => {
  const cluster = await FakeCluster.start({ masters: 1, workers: ["w1"] });
  const files = await FileSystem.connect({ masters: cluster.masters });
  const forced = { isRecursive: false, isOverwrite: true, signal: new AbortController().signal };
  try {
    for (const name of ["f", "g"]) await files.writeFile(`/${name}`, name);
    const { id } = await files.getStatus("/f");
    await assert.rejects(copyTree(files, "/f", "//f", forced), /onto itself/);
    assert.equal((await files.getStatus("/f")).id, id);
    await copyTree(files, "/f", "/g", forced);
    assert.equal(Buffer.from(await files.readFile("/g")).toString(), "f");
  } finally {
    await files.close();
    await cluster.stop();
  }
});
