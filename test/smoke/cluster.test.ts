/**
 * One real cluster that loses its leader while clients write.
 * @module
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "../process/local_cluster.ts";

const contentOf = (path: string) => Buffer.alloc(70_000, path);

test("writers see no error and lose no file when the leader is killed", async (t) => {
  const cluster = await LocalCluster.start({ masters: 3, workers: 1 });
  t.after(() => cluster.stop());
  const files = await FileSystem.connect({ masters: cluster.masters });
  t.after(() => files.close());
  const leader = await cluster.leader();

  const acknowledged: string[] = [];
  const write = async (writer: string) => {
    for (let number = 0; number < 20; number++) {
      const path = `/${writer}-${number}`;
      await files.writeFile(path, contentOf(path));
      if (acknowledged.push(path) === 30) cluster.kill("master", leader, "SIGKILL");
    }
  };
  await Promise.all(["a", "b", "c", "d"].map(write));

  assert.notEqual(await cluster.leader(), leader);
  for (const path of acknowledged)
    assert.ok(contentOf(path).equals(await files.readFile(path)), path);
  const { stdout } = await cluster.cliProcess("fs", "ls", "/");
  assert.equal(stdout.trim().split("\n").length, acknowledged.length);
});
