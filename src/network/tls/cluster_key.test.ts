import assert from "node:assert/strict";
import { mkdtempDisposableSync, readdirSync, readlinkSync, statSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { clusterKeyIn, ensureClusterKey } from "./cluster_key.ts";
import { SECRETS_FILE } from "./sealed_options.ts";

test("ensureClusterKey() generates one private key", () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "rockpool-key-"));
  ensureClusterKey(folder.path);
  const { id } = clusterKeyIn(folder.path) ?? assert.fail();
  ensureClusterKey(folder.path);
  assert.equal(clusterKeyIn(folder.path)?.id, id);
  assert.equal(statSync(join(folder.path, SECRETS_FILE)).mode & 0o777, 0o600);
});

test("ensureClusterKey() replaces nothing that its check has missed", () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "rockpool-key-"));
  // Like the file of a faster process, a broken link seems absent, and then takes the name.
  symlinkSync("nowhere", join(folder.path, SECRETS_FILE));
  ensureClusterKey(folder.path);
  assert.equal(readlinkSync(join(folder.path, SECRETS_FILE)), "nowhere");
  assert.deepEqual(readdirSync(folder.path), [SECRETS_FILE]);
});
