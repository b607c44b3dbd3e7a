/**
 * The last commit, installed from a git URL. npm fetches all tools of the build for that.
 * @module
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { freePortOffset } from "../../src/tools/local/free_ports.ts";

const READ = `
import { FileSystem } from "rockpool/client";
const files = await FileSystem.connect({ masters: process.argv[2] });
process.stdout.write(await files.readFile("/read.mjs"));
await files.close();
`;

test("an installation from a git URL runs a cluster, and has the client with its types", async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), "rockpool-git-"));
  t.after(() => rmSync(cwd, { recursive: true, force: true }));
  const env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(ALLUXIO_|npm_)/.test(name)),
  );
  const run = (command: string, ...words: readonly string[]) =>
    execFileSync(command, words, { cwd, env, encoding: "utf8" });
  writeFileSync(join(cwd, "package.json"), '{"name":"empty","private":true}');
  writeFileSync(join(cwd, "read.mjs"), READ);

  run("npm", "install", `git+${pathToFileURL(".")}`, "--prefer-offline", "--no-audit", "--no-fund");
  assert.ok(existsSync(join(cwd, "node_modules/rockpool/dist/types/library.d.ts")));

  const offset = await freePortOffset(1, 1);
  const shape = ["--masters", "1", "--workers", "1", "--port-offset", String(offset)];
  try {
    run("npx", "rockpool", "local", "start", ...shape);
    run("npx", "alluxio", "fs", "copyFromLocal", "read.mjs", "/read.mjs");
    assert.equal(run(process.execPath, "read.mjs", `localhost:${19_998 + offset}`), READ);
  } finally {
    run("npx", "rockpool", "local", "stop");
  }
});
