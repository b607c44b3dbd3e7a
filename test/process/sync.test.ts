/**
 * Changes by others in the under store, with real processes: commands that ask for them see them,
 * before and after the leader was killed, and no worker gives bytes of the former version.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { FileSystem, type IfUnchanged } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";

const NOW = "-Dalluxio.user.file.metadata.sync.interval=0";

describe("changes in the under store", () => {
  let cluster: LocalCluster;
  let store = "";
  before(async () => {
    cluster = await LocalCluster.start({ masters: 3, workers: 2 });
    store = join(cluster.dir, "underFSStorage");
  });
  after(async () => {
    await cluster?.stop();
  });

  async function run(...words: readonly string[]): Promise<string> {
    const { exit, stdout, stderr } = await cluster.cli("fs", ...words);
    assert.equal(exit, 0, `${words.join(" ")}: ${stdout}${stderr}`);
    return stdout;
  }
  const put = (name: string, text: string) => writeFileSync(join(store, name), text);
  const namesIn = (listing: string) => listing.match(/\/\S*$/gm) ?? [];

  test("a file that was written anew is read anew; what was removed is gone, what is new is there", async () => {
    mkdirSync(join(store, "d"));
    for (const name of ["changed", "removed"]) put(`d/${name}`, "first");
    assert.deepEqual(namesIn(await run("ls", "/d")), ["/d/changed", "/d/removed"]);
    assert.equal(await run("cat", "/d/changed"), "first");
    put("d/changed", "then");
    rmSync(join(store, "d/removed"));
    put("d/new", "new");
    assert.deepEqual(namesIn(await run("ls", "/d")), ["/d/changed", "/d/removed"]);
    assert.equal(await run("cat", "/d/changed"), "first", "workers have it");
    assert.equal(await run(NOW, "cat", "/d/changed"), "then");
    const always = "-Dalluxio.user.file.metadata.load.type=ALWAYS";
    assert.deepEqual(namesIn(await run(always, "ls", "/d")), ["/d/changed", "/d/new"]);
    assert.deepEqual(namesIn(await run("ls", "-f", "/d")), ["/d/changed", "/d/new"]);

    cluster.kill("master", await cluster.leader(), "SIGKILL");
    assert.equal(await run("cat", "/d/changed"), "then");
    put("d/changed", "last");
    assert.equal(await run("cat", "/d/changed"), "then");
    await run("loadMetadata", "-R", "-F", "/");
    assert.equal(await run("cat", "/d/changed"), "last");
  });

  test("wildcards of commands that compare match what the store has now", async () => {
    mkdirSync(join(store, "w/day"), { recursive: true });
    put("w/a.csv", "");
    await run("ls", "-R", "/w");
    put("w/b.csv", "");
    assert.deepEqual(namesIn(await run("ls", "-f", "/w/*.csv")), ["/w/a.csv", "/w/b.csv"]);
    put("w/c.csv", "");
    rmSync(join(store, "w/a.csv"));
    await run("loadMetadata", "-F", "/w/*");
    assert.deepEqual(namesIn(await run("ls", "/w/*.csv")), ["/w/b.csv", "/w/c.csv"]);
    put("w/day/done", "");
    assert.deepEqual(namesIn(await run("ls", "-f", "/w/*/done")), ["/w/day/done"]);
  });

  test("test -z does not call a file empty that has grown", async () => {
    put("growing", "");
    await run("test", "-z", "/growing");
    put("growing", "rows");
    assert.equal((await cluster.cli("fs", "test", "-z", "/growing")).exit, 1);
  });

  test("test -s finds the entries of a directory that was never listed", async () => {
    mkdirSync(join(store, "unlisted/empty"), { recursive: true });
    await run("test", "-s", "/unlisted");
    assert.equal((await cluster.cli("fs", "test", "-s", "/unlisted/empty")).exit, 1);
  });

  test("files and directories with U+FFFD in their names stay when they are compared", async (t) => {
    const files = await FileSystem.connect({ masters: cluster.masters });
    t.after(() => files.close());
    const paths = ["/odd/a\ufffd", "/odd/b\ufffd/c"];
    for (const path of paths) await files.writeFile(path, "kept", { writeType: "CACHE_THROUGH" });
    writeFileSync(Buffer.from(`${store}/odd/d\xff`, "latin1"), "not UTF-8");
    writeFileSync(Buffer.from(`${store}/odd/a\xff`, "latin1"), "not UTF-8");
    writeFileSync(`${store}/odd/e\ufffd`, "of others");
    for (const path of paths) await files.getStatus(path, { syncIntervalMs: 0 });
    const listed = ["a\ufffd", "a\ufffd%FF", "b\ufffd", "d\ufffd%FF", "e\ufffd"];
    assert.deepEqual(
      namesIn(await run("ls", "-f", "/odd")),
      listed.map((name) => `/odd/${name}`),
    );
    assert.equal(await run("cat", "/odd/d\ufffd%FF"), "not UTF-8");
    for (const path of paths) assert.equal(await run("cat", path), "kept");
  });

  test("a change with ifUnchanged keeps what others wrote into the store", async (t) => {
    const files = await FileSystem.connect({ masters: cluster.masters });
    t.after(() => files.close());
    const path = "/conditional";
    const writing = { writeType: "CACHE_THROUGH", isOverwrite: true } as const;
    const changes = [
      (condition: IfUnchanged) => files.setAttribute(path, { mode: 0o600 }, condition),
      (condition: IfUnchanged) => files.rename("/ours", path, { isOverwrite: true, ...condition }),
      (condition: IfUnchanged) => files.delete(path, condition),
    ];
    const look = async () => ({ ifUnchanged: { path, id: (await files.getStatus(path)).id } });
    for (const change of changes) {
      await files.writeFile("/ours", "ours", writing);
      await files.writeFile(path, "old", writing);
      const condition = await look();
      put("conditional", "theirs");
      await assert.rejects(change(condition), { status: "ABORTED" });
      assert.equal(readFileSync(join(store, "conditional"), "utf8"), "theirs");
      await change(await look());
    }
    assert.equal(await files.exists(path), false);
  });

  test("a change with ifUnchanged waits for a store that is away", async (t) => {
    let isAway = true;
    const comeBack = () => {
      if (isAway) renameSync(`${store}.away`, store);
      isAway = false;
    };
    const files = await FileSystem.connect({ masters: cluster.masters, onRetry: comeBack });
    t.after(() => files.close());
    const path = "/while-away";
    await files.writeFile(path, "old", { writeType: "CACHE_THROUGH" });
    const ifUnchanged = { path, id: (await files.getStatus(path)).id };
    put("while-away", "theirs");
    renameSync(store, `${store}.away`);
    t.after(comeBack);
    await assert.rejects(files.delete(path, { ifUnchanged }), { status: "ABORTED" });
    assert.equal(readFileSync(join(store, "while-away"), "utf8"), "theirs");
  });

  test("an interval that is set for a path holds for whoever says nothing", async () => {
    mkdirSync(join(store, "live"));
    put("live/f", "first");
    assert.equal(await run("cat", "/live/f"), "first");
    const property = "alluxio.user.file.metadata.sync.interval=0";
    const set = await cluster.cli("fsadmin", "pathConf", "add", "--property", property, "/live");
    assert.equal(set.exit, 0, set.stderr);
    put("live/f", "second");
    put("d/changed", "unseen");
    assert.equal(await run("cat", "/live/f"), "second");
    assert.equal(await run("cat", "/d/changed"), "last");
    const never = "-Dalluxio.user.file.metadata.sync.interval=-1";
    put("live/f", "third");
    assert.equal(await run(never, "cat", "/live/f"), "second");
  });
});
