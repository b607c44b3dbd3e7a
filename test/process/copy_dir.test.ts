/**
 * `init copy-dir` as a process, with an `ssh` that notes the names of the files it is sent.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { ARRIVED } from "../../src/tools/launch/remote_shell.ts";
import { runAsProcess } from "./commands.ts";

const SSH = `#!/bin/sh
echo "${ARRIVED}"
case "$*" in *"tar -C"*) tar -tzf - >"$ALLUXIO_HOME/sent";; esac
`;

test("the keys of a host stay there, also beside a local cluster", async (t) => {
  const home = mkdtempSync(join(tmpdir(), "rockpool-copy-dir-"));
  const cwd = process.cwd();
  t.after(() => {
    process.chdir(cwd);
    rmSync(home, { recursive: true });
  });
  const files = {
    "bin/ssh": SSH,
    "data/local.json": "{}",
    "data/conf/alluxio-site.properties": "",
    "conf/masters": "localhost:1\n",
    "conf/workers": "localhost:1\n",
    "conf/security/ca.pem": "",
    "conf/security/ca-key.pem": "",
    "conf/security/key.pem": "",
  };
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(home, name)), { recursive: true });
    writeFileSync(join(home, name), text, { mode: 0o700 });
  }
  process.chdir(home);
  const variables = { ALLUXIO_HOME: home, PATH: `${home}/bin:${process.env["PATH"]}` };
  const { exit, stdout, stderr } = await runAsProcess(variables, ["init", "copy-dir", "conf"]);
  assert.equal(exit, 0, stdout + stderr);
  assert.deepEqual(readFileSync("sent", "utf8").match(/[\w-]+\.pem/g), ["ca.pem"]);
});
