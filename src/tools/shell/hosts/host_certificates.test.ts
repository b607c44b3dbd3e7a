import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setVariable } from "../../../base/world/variables_fixture.ts";
import { HostRunner } from "../../launch/host_runner.ts";
import { parseHosts } from "../../launch/hosts_file.ts";
import { openAuthority } from "./certificate_authority.ts";
import { send } from "./host_certificates.ts";
import { keysOnHosts } from "./key_distribution.ts";

const root = mkdtempSync(join(tmpdir(), "rockpool-host-certificates-"));
after(() => rmSync(root, { recursive: true, force: true }));

const newFolder = () => mkdtempSync(join(root, "security-"));
const { signal } = new AbortController();
const runner = new HostRunner({ command: "", variables: {}, sshWords: [], signal });
const [ONE, OTHER] = ["1".repeat(64), "2".repeat(64)];

/** Only the first connection fails. */
const SSH = `#!/bin/sh
if mkdir "$0.failed"; then echo "Connection timed out" >&2; exit 255; fi
for script; do :; done
exec /bin/sh -c "$script"
`;

test("each key that a daemon reads is kept, whatever blanks are around it", async () => {
  const folder = newFolder();
  for (const text of [`${ONE} \n\t${OTHER}\r\n`, `${ONE} ${OTHER}`]) {
    writeFileSync(join(folder, "secrets.key"), text);
    assert.equal((await keysOnHosts(runner, [], folder)).known, `${ONE}\n${OTHER}\n`);
  }
});

test("a file with a mistyped key stays as it is", async () => {
  const folder = newFolder();
  const path = join(folder, "secrets.key");
  writeFileSync(path, ONE + OTHER);
  await assert.rejects(keysOnHosts(runner, [], folder), /Key 1 in .* is not 64 hex digits/);
  assert.equal(readFileSync(path, "utf8"), ONE + OTHER);
});

test("a host whose keys were not read gets no others", async (t) => {
  writeFileSync(join(root, "ssh"), SSH, { mode: 0o755 });
  setVariable(t, "PATH", `${root}:${process.env["PATH"]}`);
  const folder = newFolder();
  const hosts = parseHosts("localhost:1\n", "workers");
  const authority = { trusted: "", signer: { cert: "", key: "" } };
  const order = {
    runner,
    folder,
    authority,
    secrets: ONE,
    ...(await keysOnHosts(runner, hosts, folder)),
  };
  for (const entry of hosts)
    await assert.rejects(
      send(order, entry, null),
      /secrets.key cannot be read: it does not answer/,
    );
});

test("the key of a CA is not replaced when only its certificate is missing", async () => {
  const folder = newFolder();
  const path = join(folder, "ca-key.pem");
  writeFileSync(path, "the key");
  await assert.rejects(openAuthority(folder, true), /its certificate .* is missing/);
  assert.equal(readFileSync(path, "utf8"), "the key");
});
