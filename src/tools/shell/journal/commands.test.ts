import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { runCli } from "../cli.ts";
import { type Console, Interrupted } from "../core/console.ts";
import { PARTS } from "../shell_fixture.ts";
import type { ReadEntry } from "./commands.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-journal-read-"));
after(() => rmSync(folder, { recursive: true, force: true }));

const entry = (index: number): ReadEntry => ({ index, term: 1, kind: "noop", text: "" });

async function read(output: string, entriesOf: (aborter: AbortController) => Iterable<ReadEntry>) {
  const aborter = new AbortController();
  let said = "";
  const console: Console = {
    out: async () => {},
    err: (text) => {
      said += text;
    },
    ...{ isTerminal: false, ask: null, env: {}, cwd: folder, home: folder },
    signal: aborter.signal,
  };
  const exit = await runCli(["journal", "read", "-output-dir", output], console, {
    ...PARTS,
    journalTools: async () => ({
      ...(await PARTS.journalTools()),
      read: async () => ({ type: "EMBEDDED", entries: entriesOf(aborter) }),
    }),
  });
  return { exit, said };
}

test("journal read says which local path this user may not open", async () => {
  const path = "/journal/wal-begin";
  const { exit, said } = await read("refused", function* () {
    yield entry(1);
    throw Object.assign(new Error("EACCES: permission denied"), { code: "EACCES", path });
  });
  assert.equal(exit, 255);
  assert.match(said, /^Cannot open file:\/\/\/journal\/wal-begin: permission denied \(Run /);
});

test("journal read leaves no part of its text after Ctrl-C, and does not succeed", async () => {
  const { exit } = await read("interrupted", function* (aborter) {
    yield entry(1);
    aborter.abort(new Interrupted());
    yield entry(2);
  });
  assert.equal(exit, 130);
  assert.deepEqual(readdirSync(join(folder, "interrupted")), []);
});
