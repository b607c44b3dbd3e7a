import assert from "node:assert/strict";
import { after, test } from "node:test";
import { FILE, startMaster, stopMasters } from "../../../../test/fakes/masters.ts";
import { RockpoolError } from "../../../base/common/errors.ts";
import { parsePath } from "../../../base/common/path.ts";
import { run } from "../shell_fixture.ts";

after(stopMasters);

test("fs mv renames within one cluster only, by whatever address its masters are named", async () => {
  const renamed: string[] = [];
  const rename = async (_: unknown, from: string, to: string) => {
    renamed.push(`${from} ${to}`);
  };
  const [one, again, other] = await Promise.all([1, 2, 3].map(() => startMaster(true, { rename })));
  assert.ok(one !== undefined && again !== undefined && other !== undefined);
  other.clusterId = "d";
  const uri = ({ channel }: typeof one, path: string) => `alluxio://${channel.address}${path}`;
  const { exit, said } = await run("fs", "mv", uri(one, "/x"), uri(other, "/y"));
  assert.equal(exit, 255);
  assert.match(said, /^Cannot rename .*: they are in different clusters \(Copy it with fs cp -R/);
  assert.deepEqual(renamed, []);
  assert.equal((await run("fs", "mv", uri(one, "/x"), uri(again, "/y"))).exit, 0);
  assert.deepEqual(renamed, ["/x /y"]);
});

test("fs chmod -R goes on after a file that was removed since it was listed", async () => {
  const changed: string[] = [];
  const files = ["/d/a", "/d/gone", "/d/z"].map((path) => ({ ...FILE, path: parsePath(path) }));
  const { channel } = await startMaster(true, {
    getStatus: async (_, path) => ({ ...FILE, path, isDirectory: true }),
    async *listStatus() {
      yield files;
    },
    setAttribute: async (_, path) => {
      if (path === "/d/gone") throw new RockpoolError("NOT_FOUND", `${path} does not exist`);
      changed.push(path);
    },
  });
  const address = `-Dalluxio.master.rpc.addresses=${channel.address}`;
  const { exit, said } = await run("fs", address, "chmod", "-R", "g+w", "/d");
  assert.deepEqual([exit, said, changed], [0, "", ["/d/a", "/d/z", "/d"]]);
});

test("fs rm and setTtl take only directories for a wildcard with a slash at its end", async () => {
  const taken: string[] = [];
  const take = async (_: unknown, path: string) => void taken.push(path);
  const statusAt = (path: string) => ({
    ...FILE,
    path: parsePath(path),
    name: path.slice(path.lastIndexOf("/") + 1),
    isDirectory: !path.endsWith("file"),
  });
  const { channel } = await startMaster(true, {
    getStatus: async (_, path) => statusAt(path),
    async *listStatus() {
      yield ["/d/file", "/d/sub"].map(statusAt);
    },
    remove: take,
    setAttribute: take,
  });
  const address = `-Dalluxio.master.rpc.addresses=${channel.address}`;
  for (const [line, exit, paths] of [
    ["rm -R /d/*/", 0, ["/d/sub"]],
    ["rm -R /d/*/.", 0, ["/d/sub"]],
    ["setTtl --action delete /d/*/ 1d", 0, ["/d/sub"]],
    // Without an action, a TTL that has ended is refused.
    ["setTtl /d/*/ 1d", 255, []],
    ["setTtl /d/*/ 36500d", 0, ["/d/sub"]],
    ["rm -R /d/f*/", 255, []],
    ["rm -R /d/*", 0, ["/d/file", "/d/sub"]],
  ] as const) {
    const result = await run("fs", address, ...line.split(" "));
    assert.deepEqual([result.exit, taken.splice(0)], [exit, paths], line);
  }
  const spaced = await run("fs", address, "rm", "-R", " /d");
  assert.match(spaced.said, /must be absolute/);
  assert.deepEqual(taken, []);
});

test("fs setTtl refuses two actions, of which Alluxio takes the first", async () => {
  const changed: string[] = [];
  const { channel } = await startMaster(true, {
    setAttribute: async (_, path) => void changed.push(path),
  });
  const address = `-Dalluxio.master.rpc.addresses=${channel.address}`;
  const setTtl = (action: string) =>
    run("fs", address, "setTtl", "--action", "free", "/f", "1h", "--action", action);
  assert.match((await setTtl("delete")).said, /^Give one --action\n/);
  assert.deepEqual(changed, []);
  assert.equal((await setTtl("FREE")).exit, 0);
});
