import assert from "node:assert/strict";
import { after, test } from "node:test";
import { FILE, startMaster, stopMasters } from "../../../../test/fakes/masters.ts";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { Path } from "../../../base/common/path.ts";
import { runCli } from "../cli.ts";
import type { Console } from "../core/console.ts";
import { PARTS } from "../shell_fixture.ts";

after(stopMasters);

test("fs persist goes on after a file that cannot be persisted, and reports it at the end", async () => {
  const persisted = new Set<string>();
  const { channel } = await startMaster(true, {
    getStatus: async (_, path) => ({
      ...{ ...FILE, path, name: path.slice(1) as Path },
      persistence: persisted.has(path) ? "PERSISTED" : "NOT_PERSISTED",
    }),
    scheduleAsyncPersistence: async (_, path) => {
      if (path === "/open") throw new RockpoolError("INVALID_ARGUMENT", `${path} is being written`);
      persisted.add(path);
    },
  });
  const printed = { out: "", err: "" };
  const console: Console = {
    out: async (text) => {
      printed.out += String(text);
    },
    err: (text) => {
      printed.err += text;
    },
    ...{ isTerminal: false, ask: null, env: {}, cwd: "/nowhere", home: "/nowhere" },
    signal: new AbortController().signal,
  };
  const address = `-Dalluxio.master.rpc.addresses=${channel.address}`;
  const words = ["fs", address, "persist", "-p", "1", "/a", "/open", "/b", "/c"];
  assert.equal(await runCli(words, console, PARTS), 255);
  assert.deepEqual([...persisted], ["/a", "/b", "/c"]);
  assert.equal(printed.out, "Found 4 files to persist.\nPersisted 3 file(s)\n");
  assert.match(printed.err, /^\/open is being written\n$/);
});
