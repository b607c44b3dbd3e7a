import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setVariable } from "../../base/world/variables_fixture.ts";
import { copyToHosts } from "./copy_files.ts";
import { HostRunner } from "./host_runner.ts";
import { parseHosts } from "./hosts_file.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-copy-files-"));
after(() => rmSync(folder, { recursive: true, force: true }));

/** Hosts that have this disk, do not show it, and have no rsync. */
const SSH = `#!/bin/sh
for script; do :; done
case "$script" in *"command -v rsync"* | *.mark*) /bin/sh -c "$script" | grep -v -e rsync -e shares; exit;; esac
exec /bin/sh -c "$script"
`;

test("files that other hosts share stay whole when tar copies them", async (t) => {
  const [shared, temporary] = [join(folder, "shared"), join(folder, "tmp")];
  for (const one of [shared, temporary]) mkdirSync(one);
  writeFileSync(join(folder, "ssh"), SSH, { mode: 0o755 });
  setVariable(t, "PATH", `${folder}:${process.env["PATH"]}`);
  setVariable(t, "TMPDIR", temporary);
  const content = randomBytes(1024 * 1024);
  const files = ["a", "b", "c"].map((name) => join(shared, name));
  for (const file of files) writeFileSync(file, content);
  const { signal } = new AbortController();
  const runner = new HostRunner({ command: "", variables: {}, sshWords: [], signal });
  const lines = Array.from({ length: 12 }, (_, at) => `localhost:${at + 1}\n`);
  const hosts = parseHosts(lines.join(""), "workers");
  const outcomes = await copyToHosts({ runner, hosts, path: shared, say: async () => {} });
  assert.ok(outcomes.some(({ line }) => line.startsWith("copied by tar")));
  for (const file of files) assert.ok(readFileSync(file).equals(content), file);
  assert.deepEqual(readdirSync(temporary), []);
});
