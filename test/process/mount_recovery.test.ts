/**
 * A mount with `-o recover`, whose process is killed or replaced while programs use it.
 * @module
 */

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { mkdir, readdir, statfs, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, describe, type TestContext, test } from "node:test";
import { HANDOVER_SIGNAL, StateFolder } from "../../src/front_ends/fuse/recovery/state_folder.ts";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

const skip =
  reasonNotToMount() || (spawnSync("python3", ["-V"]).status !== 0 && "python3 is missing");

/** Evaluates each line of its input, and prints the value or the error's name. */
const EVALUATOR = `
import errno, mmap, select, sys
from os import *
from fcntl import *
def append_until_input(path):
    f, count = open(path, O_WRONLY | O_APPEND | O_CREAT), 0
    while not select.select([0], [], [], 0.002)[0]: write(f, b"%d\\n" % count); count += 1
    close(f)
    return count
def read_until_input(f, g):
    count = 0
    while not select.select([0], [], [], 0)[0]:
        posix_fadvise(f, 0, 0, POSIX_FADV_DONTNEED)
        for at in range(0, fstat(g).st_size, 1 << 20): assert pread(f, 1 << 20, at) == pread(g, 1 << 20, at)
        count += 1
    return count
chdir(sys.argv[1])
for line in sys.stdin:
    try: print(eval(line), flush=True)
    except OSError as error: print(errno.errorcode[error.errno], flush=True)`;

/**
 * Loaded into the mount's process. With a file `crash` beside it, the process dies before it next
 * logs a node. With `old-kernel`, FUSE_NOTIFY_RESEND is refused, as before Linux 6.9.
 */
const FAULTS = `
const fs = require("node:fs"), { writeSync } = fs;
fs.writeSync = (file, bytes, ...rest) => {
  if (bytes.length === 16 && bytes[4] === 7 && fs.existsSync(__dirname + "/old-kernel"))
    throw Object.assign(new Error(), { code: "EINVAL" });
  if (bytes.includes("isUnlinked") && fs.existsSync(__dirname + "/crash")) {
    fs.rmSync(__dirname + "/crash");
    process.kill(process.pid, "SIGKILL");
  }
  return writeSync(file, bytes, ...rest);
};
require("node:module").syncBuiltinESMExports();`;

describe("a mount that recovers", { skip }, () => {
  const faults = mkdtempSync(join(tmpdir(), "rockpool-faults-"));
  writeFileSync(join(faults, "faults.cjs"), `if (process.argv[2] === "fuse") {${FAULTS}}`);
  process.env["NODE_OPTIONS"] =
    `${process.env["NODE_OPTIONS"] ?? ""} --require ${join(faults, "faults.cjs")}`;
  const mounted = useMount([
    "-o",
    "recover,attr_timeout=600",
    "-Drockpool.mount.commit.interval=1h",
  ]);
  after(() => rmSync(faults, { recursive: true }));
  const { at, text } = mounted;
  let known: StateFolder | null = null;

  async function state(): Promise<StateFolder> {
    if (known?.exists !== true) known = StateFolder.ofProcess(await mounted.pid(0));
    return known ?? assert.fail("the mount has no state");
  }
  const pidOf = async (role: "server" | "standby") =>
    (await state()).running(role)?.pid ?? assert.fail(`no ${role}`);

  async function replaceBy(signal: NodeJS.Signals): Promise<void> {
    const [folder, old] = [await state(), await pidOf("server")];
    process.kill(old, signal);
    await mounted.cluster.until(
      "another process serves",
      () => (folder.running("server")?.pid ?? old) !== old,
    );
    await statfs(at("/"));
  }

  function program(t: TestContext, directory = "/") {
    const child = spawn("python3", ["-c", EVALUATOR, at(directory)], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    t.after(() => child.kill("SIGKILL"));
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    const run = async (expression: string): Promise<string> => {
      child.stdin.write(`${expression}\n`);
      return (await lines.next()).value as string;
    };
    const isWaiting = () =>
      /request_wait|fuse/.test(readFileSync(`/proc/${child.pid}/wchan`, "utf8"));
    return Object.assign(run, {
      child,
      blocked: () => mounted.cluster.until("it waits for the mount", isWaiting),
      async must(...expressions: readonly string[]) {
        for (const one of expressions) assert.doesNotMatch(await run(one), /^E[A-Z]+$/, one);
      },
    });
  }

  /** Replaces the process while a program appends numbered lines. */
  async function whileAppending(t: TestContext, path: string, replace: () => Promise<void>) {
    const appender = program(t);
    const appended = appender(`append_until_input('.${path}')`);
    await mounted.cluster.until("it appends", () => mounted.files.exists(path));
    await replace();
    await appender("0");
    assert.match(await appended, /^\d+$/);
    assert.equal(
      await text(path),
      Array.from({ length: Number(await appended) }, (_, n) => `${n}\n`).join(""),
    );
  }

  test("after kill -9, descriptors, mappings, listings and locks go on, and lost writes are EIO", async (t) => {
    const { files } = mounted;
    const names = Array.from({ length: 150 }, (_, n) => String(n).padStart(240, "0"));
    await Promise.all(names.map((name) => files.createDirectory(`/work/many/${name}`)));
    for (const name of ["read", "mapped", "dirty", "removed", "emptied"])
      await files.writeFile(`/work/${name}`, name);
    const run = program(t, "/work");
    await run.must(
      "(r := open('read', O_RDONLY)), flock(r, LOCK_EX)",
      "(m := mmap.mmap(open('mapped', O_RDWR), 0))",
      "(gone := open('removed', O_RDONLY)), unlink('removed')",
      "write(dirty := open('dirty', O_WRONLY | O_TRUNC), b'lost')",
      "write(synced := open('synced', O_WRONLY | O_CREAT | O_APPEND), b'one'), fsync(synced)",
      "(new := open('new', O_WRONLY | O_CREAT, 0o640)), (emptied := open('emptied', O_WRONLY | O_TRUNC))",
      "write(spill := open('spill', O_RDWR | O_CREAT), b'lost'), unlink('spill')",
      "rmdir(next(listing := scandir('many')))",
    );
    await files.rename("/work", "/moved");
    await replaceBy("SIGKILL");
    assert.equal(await run("read(r, 9), m[:], read(gone, 9)"), "(b'read', b'mapped', b'removed')");
    assert.equal(await run("[int(one.name) for one in listing] == [*range(1, 150)]"), "True");
    for (const call of ["pread(spill, 2, 0)", "fstat(spill), pread(spill, 9, 0)"])
      assert.equal(await run(call), "EIO", call);
    assert.equal(await run("fsync(open('dirty', O_RDONLY))"), "EIO");
    for (const call of ["write(dirty, b'more')", "fsync(dirty)", "close(dirty)"])
      assert.equal(await run(call), "EIO", call);
    await run.must(
      "[(write(f, b'two'), close(f)) for f in (synced, new, emptied)]",
      "m.write(b'M'), m.flush()",
      "close(open('made', O_CREAT))",
    );
    const expected = {
      dirty: "dirty",
      synced: "onetwo",
      new: "two",
      emptied: "two",
      mapped: "Mapped",
    };
    for (const [name, content] of Object.entries(expected))
      assert.equal(await text(`/moved/${name}`), content);
    assert.equal((await files.getStatus("/moved/new")).mode, 0o640);
    assert.ok(await files.exists("/moved/made"));
    const [session, locked] = [await files.sessions.open(), await files.getStatus("/moved/read")];
    assert.equal(await files.sessions.tryLock(session, locked), false);
    await run.must("close(r)");
    await files.sessions.lock(session, locked);
    await session.close();
  });

  test("a file whose first content is lost keeps its name, and cannot be moved into place", async (t) => {
    await mounted.files.writeFile("/first/report", "old");
    await mounted.files.writeFile("/first/empty", "");
    const [run, names] = [program(t, "/first"), ["new", "empty"]];
    for (const name of names)
      await run.must(`write(${name} := open('${name}', O_WRONLY | O_CREAT | O_TRUNC), b'lost')`);
    await replaceBy("SIGKILL");
    for (const name of names) {
      assert.equal(await run(`open('${name}', O_WRONLY | O_CREAT | O_EXCL)`), "EEXIST");
      for (const call of [`close(${name})`, `open('${name}', O_RDONLY)`])
        assert.equal(await run(call), "EIO", call);
      for (const call of ["rename", "link"])
        assert.equal(
          await run(`${call}('${name}', '${call === "link" ? "other" : "report"}')`),
          "EIO",
        );
    }
    assert.deepEqual(await readdir(at("/first")), ["empty", "new", "report"]);
    assert.equal(await text("/first/report"), "old");
    assert.equal((await mounted.files.getStatus("/first/new")).persistence, "NOT_PERSISTED");
    await run.must("close(open('new', O_WRONLY | O_TRUNC))", "rename('new', 'report')");
  });

  test("an upgrade loses no write, and publishes no unfinished rewrite", async (t) => {
    for (const name of ["small", "spooled", "streamed"])
      await mounted.files.writeFile(`/up/${name}`, "old");
    const run = program(t, "/up");
    const flags = {
      small: "O_WRONLY",
      spooled: "O_RDWR | O_TRUNC",
      streamed: "O_WRONLY | O_TRUNC",
      fresh: "O_WRONLY | O_CREAT",
      large: "O_WRONLY | O_CREAT",
    };
    const lengthOf = (name: string) => (/small|fresh/.test(name) ? 5 : 2_500_000);
    for (const [name, flag] of Object.entries(flags))
      await run.must(`write(${name} := open('${name}', ${flag}), b'a' * ${lengthOf(name)})`);
    await run.must("write(temp := open('temp', O_RDWR | O_CREAT), b'temp'), unlink('temp')");
    await whileAppending(t, "/log", async () => {
      const logs = `-Dalluxio.logs.dir=${join(mounted.cluster.dir, "mount-logs")}`;
      const standby = await pidOf("standby");
      const { stdout, stderr } = await mounted.cluster.cli("fuse", "restart", logs, at("/"));
      assert.match(stdout, new RegExp(`^Process ${standby} serves`), stderr);
    });
    for (const name of ["small", "spooled", "streamed"])
      assert.equal(await text(`/up/${name}`), "old");
    for (const name of ["fresh", "large"])
      assert.equal((await mounted.files.getStatus(`/up/${name}`)).isCompleted, false, name);
    assert.equal(await run("pread(temp, 9, 0), close(temp)"), "(b'temp', None)");
    for (const name of Object.keys(flags)) {
      await run.must(`write(${name}, b'b'), close(${name})`);
      assert.ok((await text(`/up/${name}`)) === `${"a".repeat(lengthOf(name))}b`, name);
    }
    assert.deepEqual(await readdir(at("/up")), Object.keys(flags).sort());
    assert.deepEqual(await readdir((await state()).spool), []);
  });

  test("readers of large files get every byte through an upgrade and a crash", async (t) => {
    if (mounted.log().includes("requests=failed")) return t.skip("this kernel resends nothing");
    const readers = [];
    for (const writeType of ["CACHE_THROUGH", "THROUGH"] as const) {
      const [run, path] = [program(t), `/${writeType}`];
      await mounted.files.writeFile(path, randomBytes(20_000_000), { writeType });
      const { ufsPath } = await mounted.files.getStatus(path);
      await run.must(`(f := open('.${path}', O_RDONLY)), (g := open('${ufsPath}', O_RDONLY))`);
      readers.push({ run, passes: run("read_until_input(f, g)") });
    }
    for (const signal of [HANDOVER_SIGNAL, "SIGKILL"] as const) await replaceBy(signal);
    for (const { run, passes } of readers) {
      await run("0");
      assert.match(await passes, /^[1-9]\d*$/);
    }
  });

  const CHANGES = {
    unlink: ["unlink('f')", ["d"]],
    rename: ["rename('d', '../renamed')", ["f"]],
    mkdir: ["mkdir('n')", ["d", "f", "n"]],
    create: [
      "write(n := open('n', O_WRONLY | O_CREAT | O_EXCL), b'new') and close(n)",
      ["d", "f", "n"],
    ],
  } as const;
  for (const [name, [call, left]] of Object.entries(CHANGES))
    test(`${name} succeeds once if the process dies between the change and its answer`, async (t) => {
      if (mounted.log().includes("requests=failed")) return t.skip("this kernel resends nothing");
      await mkdir(at(`/${name}/d`), { recursive: true });
      await writeFile(at(`/${name}/f`), "");
      const [run, server] = [program(t, `/${name}`), await pidOf("server")];
      await run.must("stat('f'), stat('d')");
      await writeFile(join(faults, "crash"), "");
      assert.equal(await run(call), "None");
      assert.notEqual(await pidOf("server"), server);
      assert.deepEqual(await readdir(at(`/${name}`)), left);
    });

  test("programs that wait for the cluster can be killed, and a killed open empties nothing", async (t) => {
    const { cluster } = mounted;
    for (const name of ["kept", "changed", "written"]) await writeFile(at(name), "old");
    const calls = ["open('kept', O_WRONLY | O_TRUNC)", "stat('missing')", "chmod('changed', 0)"];
    const [writer, callers] = [program(t), calls.map((call) => ({ call, run: program(t) }))];
    await writer.must("write(open('written', O_WRONLY), b'new')");
    for (const { run } of callers) await run.must("stat('kept'), stat('changed')");
    cluster.kill("master", 1, "SIGSTOP");
    t.after(() => cluster.kill("master", 1, "SIGCONT"));
    for (const { call, run } of callers) await Promise.race([run(call), run.blocked()]);
    const children = [writer, ...callers.map(({ run }) => run)].map(({ child }) => child);
    await Promise.all(children.map((child) => child.kill("SIGKILL") && once(child, "exit")));
    cluster.kill("master", 1, "SIGCONT");
    await cluster.until("the last close is done", async () => (await text("/written")) === "new");
    assert.equal(await text("/kept"), "old");
  });

  test("a lost standby is replaced, and a mount that cannot come back is reported", async () => {
    const [folder, standby] = [await state(), await pidOf("standby")];
    process.kill(standby, "SIGKILL");
    await mounted.cluster.until(
      "there is another",
      () => (folder.running("standby")?.pid ?? standby) !== standby,
    );
    rmSync(folder.log);
    process.kill(await pidOf("server"), "SIGKILL");
    await mounted.cluster.until("it gives up", () => !folder.exists);
    await assert.rejects(statfs(at("/")));
    assert.ok((await mounted.cluster.cli("fuse", "stat")).stdout.includes(`${at(".")} (dead`));
  });

  test("without resending, an upgrade fails no call, and a crash only those under way", async (t) => {
    await writeFile(join(faults, "old-kernel"), "");
    await mounted.mount(0);
    await whileAppending(t, "/old-log", () => replaceBy(HANDOVER_SIGNAL));
    const [holder, waiter] = [program(t), program(t)];
    await holder.must("flock(f := open('old-log', O_RDONLY), LOCK_EX)");
    await waiter.must("(f := open('old-log', O_RDONLY))");
    const waited = waiter("flock(f, LOCK_EX)");
    await waiter.blocked();
    await statfs(at("/"));
    await replaceBy("SIGKILL");
    assert.equal(await waited, "EIO");
    assert.equal(await waiter("flock(f, LOCK_EX | LOCK_NB)"), "EAGAIN");
    await holder.must("flock(f, LOCK_UN)");
    await waiter.must("flock(f, LOCK_EX)");
  });

  test("SIGTERM ends the mount, its standby and its state", async () => {
    const folder = await state();
    process.kill(await pidOf("server"), "SIGTERM");
    await mounted.cluster.until("the state is gone", () => !folder.exists);
    assert.deepEqual(await readdir(at("/")), []);
  });
});
