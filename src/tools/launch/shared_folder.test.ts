import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setVariable } from "../../base/world/variables_fixture.ts";
import { copyToHosts } from "./copy_files.ts";
import { HostRunner } from "./host_runner.ts";
import { parseHosts } from "./hosts_file.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-shared-folder-"));
after(() => rmSync(folder, { recursive: true, force: true }));

/** The host of port 1 has this disk, and that of port 2 is down. */
const SSH = `#!/bin/sh
case "$*" in *"-p 2 localhost"*) echo "Connection refused" >&2; exit 255;; esac
for script; do :; done
exec /bin/sh -c "$script"
`;

test("a host that shares the folder gets no copy, and one that does not answer fails", async (t) => {
  writeFileSync(join(folder, "ssh"), SSH, { mode: 0o755 });
  setVariable(t, "PATH", `${folder}:${process.env["PATH"]}`);
  const shared = join(folder, "shared");
  const file = join(shared, "file");
  mkdirSync(shared);
  writeFileSync(file, "whole");
  const before = statSync(file).ctimeMs;
  const { signal } = new AbortController();
  const runner = new HostRunner({ command: "", variables: {}, sshWords: [], signal });
  const hosts = parseHosts("localhost\nlocalhost:2\nlocalhost:1\n", "workers");
  for (const path of [shared, file]) {
    const outcomes = await copyToHosts({ runner, hosts, path, say: async () => {} });
    assert.deepEqual(
      outcomes.map(({ isOk }) => isOk),
      [false, true],
    );
    assert.match(outcomes[0]?.line ?? "", /^\[ FAILED \] not copied: nothing listens/);
    assert.match(outcomes[1]?.line ?? "", /^shares it with this host/);
    assert.deepEqual(readdirSync(shared), ["file"]);
    assert.equal(statSync(file).ctimeMs, before);
  }
});
