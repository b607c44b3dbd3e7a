import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import {
  chmodSync,
  chownSync,
  closeSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { after, test } from "node:test";
import { expandLocal, readLocalStream, resolveLocal, writeLocal } from "./local_files.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-local-files-"));
after(() => rmSync(folder, { recursive: true, force: true }));

function write(path: string, text: string, mode: number | null = null): Promise<void> {
  return writeLocal(path, mode ?? { limit: 0o777 }, (sink) =>
    pipeline(Readable.from([Buffer.from(text)]), sink),
  );
}

test("expandLocal() expands wildcards, and finds names that contain a star", async () => {
  const cwd = join(folder, "names *");
  for (const name of ["a/1.txt", "a/2.txt", "a/3.csv", "b/1.txt", "b/.x.txt"]) {
    mkdirSync(join(cwd, name, ".."), { recursive: true });
    writeFileSync(join(cwd, name), "");
  }
  writeFileSync(join(cwd, "st*r"), "");
  writeFileSync(join(cwd, "star"), "");
  const cases: readonly [string, readonly string[]][] = [
    ["a/*.txt", ["a/1.txt", "a/2.txt"]],
    ["*/1.txt", ["a/1.txt", "b/1.txt"]],
    ["./b/*", ["b/.x.txt", "b/1.txt"]],
    ["st*r", ["st*r"]],
    ["*/3.csv", ["a/3.csv"]],
    ["nothing*", []],
    ["a/1.txt/*", []],
    ["missing", ["missing"]],
  ];
  for (const [argument, names] of cases) {
    const expected = names.map((name) => join(cwd, name));
    assert.deepEqual(await expandLocal(cwd, argument), expected, argument);
    if (argument.startsWith(".") || argument === "st*r") continue;
    const inFolder = join(folder, "names \\*", argument);
    if (argument.includes("*")) assert.deepEqual(await expandLocal("/", inFolder), expected);
  }
});

test('".." after a link leads to the parent of its target', async () => {
  const cwd = join(realpathSync(folder), "dots");
  mkdirSync(join(cwd, "releases/7"), { recursive: true });
  symlinkSync("releases/7", join(cwd, "current"));
  const meant = join(cwd, "releases/x");
  for (const path of [meant, join(cwd, "x")]) writeFileSync(path, "");
  for (const argument of ["current/../x", "current/../x*", "cur*/../x"])
    assert.deepEqual(await expandLocal(cwd, argument), [meant], argument);
  assert.equal(await resolveLocal("/", `${cwd}/current/../new`), join(cwd, "releases/new"));
  assert.equal(await resolveLocal(cwd, "current/new/"), join(cwd, "current/new"));
});

test("writeLocal() follows links, keeps permissions, and replaces a file only by a complete one", async () => {
  const script = join(folder, "script");
  const link = join(folder, "link");
  writeFileSync(script, "old");
  chmodSync(script, 0o750);
  symlinkSync("script", link);
  await write(link, "new");
  assert.ok(lstatSync(link).isSymbolicLink());
  assert.equal(readFileSync(script, "utf8"), "new");
  assert.equal(statSync(script).mode & 0o777, 0o750);
  const broken = writeLocal(script, { limit: 0o777 }, () => Promise.reject(new Error("no more")));
  await assert.rejects(broken, /no more/);
  assert.equal(readFileSync(script, "utf8"), "new");
  await write(script, "newer", 0o640);
  assert.equal(statSync(script).mode & 0o777, 0o640);
  const nowhere = join(folder, "nowhere");
  symlinkSync("missing", nowhere);
  await assert.rejects(write(nowhere, "x"), /is a link to something that does not exist/);
  await write(join(folder, "n".repeat(255)), "the longest name");
  assert.equal(readdirSync(folder).filter((name) => name.endsWith(".copy")).length, 0);
});

test("writeLocal() writes into a file that this process has open, between what others write", async () => {
  const log = join(folder, "log");
  const fd = openSync(log, "w");
  try {
    writeSync(fd, "before ");
    await write(`/dev/fd/${fd}`, "copy ");
    writeSync(fd, "after");
  } finally {
    closeSync(fd);
  }
  assert.equal(readFileSync(log, "utf8"), "before copy after");
  await assert.rejects(write("/dev/fd/99999", "x"), { message: "/dev/fd/99999 is not open" });
});

test("readLocalStream() reads a pipe to its end, and stops waiting when aborted", async () => {
  const pipe = join(folder, "in");
  execFileSync("mkfifo", [pipe]);
  const { signal } = new AbortController();
  const [text] = await Promise.all([
    readLocalStream(pipe, signal).toArray(),
    writeFile(pipe, "all of it"),
  ]);
  assert.equal(Buffer.concat(text).toString(), "all of it");
  const interrupted = new AbortController();
  const waiting = readLocalStream(pipe, interrupted.signal).toArray();
  interrupted.abort();
  await assert.rejects(waiting);
  await assert.rejects(readLocalStream(join(folder, "none"), signal).toArray(), /Cannot read/);
});

test("writeLocal() writes to a pipe or device without replacing it", async () => {
  const pipe = join(folder, "pipe");
  execFileSync("mkfifo", [pipe]);
  const [, text] = await Promise.all([write(pipe, "through"), readFile(pipe, "utf8")]);
  assert.equal(text, "through");
  assert.ok(statSync(pipe).isFIFO());
  await write("/dev/null", "gone");
  assert.ok(statSync("/dev/null").isCharacterDevice());
});

test("expandLocal() refuses a wildcard that matches a name which is not UTF-8", async () => {
  const cwd = mkdtempSync(join(folder, "latin-"));
  const latin = (name: string) => Buffer.from(join(cwd, name), "latin1");
  writeFileSync(latin("caf\xe9.txt"), "");
  mkdirSync(join(cwd, "a"));
  writeFileSync(join(cwd, "a/1.csv"), "");
  await assert.rejects(expandLocal(cwd, "*"), /caf\uFFFD.txt is not UTF-8/);
  assert.deepEqual(await expandLocal(cwd, "*/*.csv"), [join(cwd, "a/1.csv")]);
  mkdirSync(latin("\xe9"));
  await assert.rejects(expandLocal(cwd, "*/*.csv"), /is not UTF-8/);
  assert.deepEqual(await expandLocal(cwd, "a*"), [join(cwd, "a")]);
});

test("writeLocal() keeps the group of a file that another of its members replaces", {
  skip: process.getuid?.() !== 0 && "it needs root",
}, async (context) => {
  const [owner, member, team] = [4000, 4001, 4242];
  const shared = mkdtempSync(join(tmpdir(), "rockpool-team-"));
  context.after(() => rmSync(shared, { recursive: true }));
  const path = join(shared, "file");
  writeFileSync(path, "old");
  chmodSync(shared, 0o777);
  chownSync(path, owner, team);
  const groups = process.getgroups?.() ?? [];
  process.setgroups?.([team]);
  process.seteuid?.(member);
  try {
    await write(path, "new");
  } finally {
    process.seteuid?.(0);
    process.setgroups?.(groups);
  }
  const { uid, gid } = statSync(path);
  assert.deepEqual([uid, gid], [member, team]);
});

test("writeLocal() adds to an open file that a link leads to, also of another process", async (t) => {
  const log = join(folder, "linked.log");
  const fd = openSync(log, "a");
  const other = spawn("cat", { stdio: ["pipe", fd, "ignore"] });
  t.after(() => other.kill());
  t.after(() => closeSync(fd));
  writeSync(fd, "before ");
  const targets = [`/dev/fd/${fd}`, `/proc/${process.pid}/fd/${fd}`, `/proc/${other.pid}/fd/1`];
  for (const [at, target] of targets.entries()) {
    symlinkSync(target, `${log}.${at}`);
    await write(`${log}.${at}`, `${at} `);
  }
  writeSync(fd, "after");
  assert.equal(readFileSync(log, "utf8"), "before 0 1 2 after");
});

test("writeLocal() does not replace a file that its user may not write", (t) => {
  const shared = mkdtempSync(join(tmpdir(), "rockpool-read-only-"));
  t.after(() => rmSync(shared, { recursive: true }));
  chmodSync(shared, 0o777);
  const path = join(shared, "file");
  writeFileSync(path, "old", { mode: 0o444 });
  // Root may write any file.
  const program = `const { writeLocal } = await import("./src/tools/shell/core/local_files.ts");
    if (process.getuid() === 0) process.setuid(65534);
    await writeLocal(process.argv[1], 0o644, async () => {}).catch(({ code }) => console.log(code));`;
  const said = execFileSync(process.execPath, ["--input-type=module", "-e", program, path]);
  assert.equal(said.toString(), "EACCES\n");
  assert.equal(readFileSync(path, "utf8"), "old");
});
