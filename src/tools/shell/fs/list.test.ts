import assert from "node:assert/strict";
import { after, test } from "node:test";
import { FILE, startMaster, stopMasters } from "../../../../test/fakes/masters.ts";
import { RockpoolError } from "../../../base/common/errors.ts";
import { runCli } from "../cli.ts";
import { PARTS, run } from "../shell_fixture.ts";

after(stopMasters);

test("fs ls -R prints what it got before a store refused a directory", async () => {
  const { channel } = await startMaster(true, {
    getStatus: async (_, path) => ({ ...FILE, path, isDirectory: true }),
    async *listStatus() {
      yield [FILE];
      throw new RockpoolError("PERMISSION_DENIED", "The key has ended");
    },
  });
  const address = `-Dalluxio.master.rpc.addresses=${channel.address}`;
  const { exit, said, printed } = await run("fs", address, "ls", "-R", "/");
  assert.equal(exit, 255);
  assert.match(said, /The key has ended/);
  assert.ok(printed.trimEnd().endsWith(FILE.path), printed);
});

test("forced listings say that they wait, whichever of their calls does", async () => {
  const waitFor = async (words: readonly string[]) => {
    let err = (_: string) => {};
    const said = new Promise<string>((resolve) => {
      err = resolve;
    });
    const { channel } = await startMaster(true, {
      getStatus: (_, path) => said.then(() => ({ ...FILE, path, isDirectory: path === "/d" })),
      async *listStatus() {
        await said;
        yield [FILE];
      },
    });
    const console = {
      ...{ err, out: async () => {}, signal: new AbortController().signal },
      ...{ isTerminal: false, ask: null, env: {}, cwd: "/nowhere", home: "/nowhere" },
    };
    const address = `-Dalluxio.master.rpc.addresses=${channel.address}`;
    assert.equal(await runCli(["fs", address, ...words], console, PARTS), 0);
    assert.match(await said, /^No names of \/d\S* yet/);
  };
  const lines = ["ls -f /d", "ls -f /d/*", "loadMetadata -F /d"];
  await Promise.all(lines.map((line) => waitFor(line.split(" "))));
});
