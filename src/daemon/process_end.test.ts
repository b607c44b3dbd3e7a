import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { build } from "esbuild";

const folder = mkdtempSync(join(tmpdir(), "rockpool-end-"));
after(() => rmSync(folder, { recursive: true, force: true }));

/** Runs lines of a program that has `endProcess`. @returns its exit code and signal */
async function endOf(lines: string): Promise<readonly unknown[]> {
  const script = join(folder, "end.mjs");
  await build({
    stdin: {
      contents: `import { access, open, readFile, writeFileSync } from "node:fs"; import { endAtOnce, endProcess } from "./src/daemon/process_end.ts"; ${lines}`,
      resolveDir: process.cwd(),
    },
    ...{ bundle: true, platform: "node", format: "esm", outfile: script },
  });
  const child = spawn(process.execPath, [script], { stdio: "inherit" });
  return once(child, "exit");
}

test("endProcess() waits for calls to files, and ends the process although one hangs", async () => {
  assert.deepEqual(await endOf("void endProcess(7);"), [7, null]);
  assert.deepEqual(await endOf('readFile("/dev/null", () => {}); void endProcess(7);'), [7, null]);
  const pipe = join(folder, "pipe");
  execFileSync("mkfifo", [pipe]);
  const reading = `readFile(${JSON.stringify(pipe)}, () => {});`;
  const hanging = `${reading} void endProcess(7, { callsMs: 50 });`;
  assert.deepEqual(await endOf(hanging), [null, "SIGKILL"]);
  const later = `access("/dev/null", () => { ${reading} }); void endProcess(7, { callsMs: 50 });`;
  assert.deepEqual(await endOf(later), [null, "SIGKILL"]);
  // As a sync on a busy disk.
  const opening = `open(${JSON.stringify(pipe)}, () => {});`;
  const slow = `setTimeout(() => writeFileSync(${JSON.stringify(pipe)}, ""), 100);`;
  assert.deepEqual(await endOf(`${opening} ${slow} void endProcess(7);`), [7, null]);
});

test("endProcess() does not wait for calls that others begin meanwhile", async () => {
  const busy = 'const next = () => readFile("/dev/null", next); next();';
  assert.deepEqual(await endOf(`${busy} void endProcess(7);`), [7, null]);
});

test("endAtOnce() keeps the exit code, and ends the process although a thread hangs", async () => {
  assert.deepEqual(await endOf('readFile("/dev/null", () => {}); endAtOnce(7);'), [7, null]);
  const pipe = join(folder, "silent");
  execFileSync("mkfifo", [pipe]);
  const reading = `readFile(${JSON.stringify(pipe)}, () => {});`;
  const ending = "setTimeout(() => endAtOnce(7, 50), 10);";
  assert.deepEqual(await endOf(`${reading} ${ending}`), [null, "SIGKILL"]);
});
