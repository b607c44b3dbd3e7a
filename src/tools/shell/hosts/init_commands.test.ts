import assert from "node:assert/strict";
import { test } from "node:test";
import { runCli } from "../cli.ts";
import type { Console } from "../core/console.ts";
import { PARTS, run } from "../shell_fixture.ts";

/** @returns the errors of `journal format`, or "formatted" */
async function format(isUsed: boolean, env: Console["env"], ...words: string[]): Promise<string> {
  let said = "";
  const console: Console = {
    out: async () => {},
    err: (text) => {
      said += text;
    },
    ...{ isTerminal: false, ask: null, env, cwd: "/nowhere", home: "/nowhere" },
    signal: new AbortController().signal,
  };
  const processes = {
    ...PARTS.processes,
    lookAtJournal: async () => ({ folder: "/journal", isFormatted: isUsed, isUsed }),
    formatMaster: async () => {
      said += "formatted";
      return [];
    },
  };
  await runCli(["journal", "format", "-y", ...words], console, { ...PARTS, processes });
  return said;
}

test("formatting deletes nothing after a slip that hides which folder is meant", async () => {
  const typo = "-Dalluxio.master.journal.foldr=/other";
  const lost = { ALLUXIO_CONF_DIR: "/nowhere/typo" };
  assert.match(await format(true, {}, typo), /^\/journal is not formatted: Unknown property /);
  assert.match(await format(true, lost), /: the configuration folder "\S+typo" does not exist/);
  assert.match(await format(true, {}, "-Dalluxio.conf.dir="), /folder "" does not exist/);
  assert.equal(await format(false, lost, typo), "formatted");
  assert.equal(await format(true, lost, "-s", typo), "");
  assert.equal(await format(true, { ALLUXIO_CONF_DIR: "" }, "-Dlog4j.debug=1"), "formatted");
  const referring = `-Dalluxio.master.journal.folder=\${alluxio.mine}`;
  assert.equal(await format(true, {}, "-Dalluxio.mine=/other", referring), "formatted");
});

test("init copyDir refuses the root, which an empty variable before a slash names", async () => {
  const { exit, said } = await run("init", "copyDir", "/");
  assert.equal(exit, 255);
  assert.match(said, /^The root of the disk is not copied/);
});
