import assert from "node:assert/strict";
import { after, test } from "node:test";
import { FakeCluster } from "../../../../test/fake_cluster.ts";
import { FileSystem } from "../../../client/file_system.ts";
import { PartialFailure } from "../core/command.ts";
import type { Console } from "../core/console.ts";
import { loadTree } from "./load.ts";

const cleanups: (() => Promise<void>)[] = [];
after(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup();
});

async function setUp() {
  const cluster = await FakeCluster.start({ masters: 1, workers: ["w1"] });
  cleanups.push(() => cluster.stop());
  const files = await FileSystem.connect({ masters: cluster.masters });
  cleanups.push(() => files.close());
  let printed = "";
  const abort = new AbortController();
  const console: Console = {
    out: async (text) => {
      printed += text;
    },
    err: () => {},
    ...{ isTerminal: false, ask: null, env: {}, cwd: "/nowhere", home: "/nowhere" },
    signal: abort.signal,
  };
  const load = (path: string) => loadTree(console, { files, path }, false);
  return { cluster, files, load, abort, lines: () => printed.split("\n").slice(0, -1) };
}

test("load reports files in order, directories after their content, and failures at the end", async () => {
  const { cluster, files, load, lines } = await setUp();
  for (const directory of ["/d", "/d/bad", "/d/good"]) await files.createDirectory(directory);
  await files.writeFile("/d/bad/lost", "x", { writeType: "MUST_CACHE" });
  cluster.worker("w1").blocks.clear();
  await files.writeFile("/d/bad/stored", "x", { writeType: "THROUGH" });
  await files.writeFile("/d/good/cached", "x", { writeType: "MUST_CACHE" });
  const open = await files.createFile("/d/open");
  await assert.rejects(load("/d"), (error) => {
    assert.ok(error instanceof PartialFailure);
    assert.match(
      error.message,
      /^\/d\/bad\/lost: Block \d+ of \/d\/bad\/lost is lost: no worker has it/,
    );
    assert.equal(error.message.split("\n").length, 1);
    return true;
  });
  open.destroy();
  assert.deepEqual(lines(), [
    "/d/bad/stored loaded",
    "/d/good/cached already in Alluxio fully",
    "/d/good loaded",
    "Ignored load because: /d/open is in incomplete status",
  ]);
  await load("/d/good");
  assert.equal(lines().at(-1), "/d/good loaded");
});

test("load ends when it is interrupted, and reports no failures", async () => {
  const { files, load, abort, lines } = await setUp();
  await files.writeFile("/f", "x", { writeType: "THROUGH" });
  const loading = load("/f");
  const reason = new Error("Ctrl-C");
  abort.abort(reason);
  await assert.rejects(loading, (error) => !(error instanceof PartialFailure));
  assert.deepEqual(lines(), []);
});
