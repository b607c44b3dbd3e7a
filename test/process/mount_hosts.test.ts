/**
 * Two mounts of one cluster, as on two hosts, whose programs share files. The kernel caches names
 * and attributes for an hour, so nothing here passes by waiting.
 * @module
 */

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import {
  appendFile,
  link,
  mkdir,
  readFile,
  rename,
  stat,
  symlink,
  unlink,
  writeFile,
} from "node:fs/promises";
import { createInterface } from "node:readline";
import { describe, type TestContext, test } from "node:test";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

const hasPython = spawnSync("python3", ["-c", "import fcntl, sqlite3"]).status === 0;
const PYTHON = { skip: !hasPython && "python3 with sqlite3 is missing" };

/** Evaluates each line of its input, and prints the value or the error's name. */
const EVALUATOR = `
import errno, os, signal, struct, sys
from fcntl import *
def interrupt(*_): raise OSError(errno.EINTR, "")
signal.signal(signal.SIGALRM, interrupt)
os.chdir(sys.argv[1])
for line in sys.stdin:
    try: print(eval(line), flush=True)
    except OSError as error: print(errno.errorcode[error.errno], flush=True)`;

/** Each transaction increments a counter and records the new value, which it then prints. */
const SQLITE_WRITER = `
import sqlite3, sys, time
db = sqlite3.connect(sys.argv[1], timeout=120, isolation_level=None)
db.execute("pragma journal_mode = delete")
for _ in range(int(sys.argv[2])):
    db.execute("begin immediate")
    db.execute("create table if not exists t (n integer, filler blob)")
    [(n,)] = db.execute("select count(*) + 1 from t")
    db.execute("insert into t values (?, randomblob(3000))", (n,))
    db.execute("commit")
    print(n, flush=True)
    time.sleep(0.1)  # SQLite polls for locks, so the other writer needs a gap`;

const OPTIONS = ["-o", "attr_timeout=3600", "-Drockpool.mount.commit.interval=1s"];

function python(t: TestContext, script: string, ...words: readonly string[]) {
  const child = spawn("python3", ["-c", script, ...words], { stdio: ["pipe", "pipe", "inherit"] });
  t.after(() => child.kill("SIGKILL"));
  return { child, lines: createInterface(child.stdout) };
}

describe("two hosts", { skip: reasonNotToMount() }, () => {
  const mounted = useMount(OPTIONS, 2, { masters: 3 });
  const { at: here, open, text } = mounted;
  const there = (path: string) => mounted.at(path, 1);
  const read = (path: string) => readFile(path, "utf8");

  function program(t: TestContext, host: number) {
    const { child, lines } = python(t, EVALUATOR, mounted.at("/", host));
    return async (expression: string): Promise<string> => {
      child.stdin.write(`${expression}\n`);
      return (await once(lines, "line"))[0];
    };
  }

  const CHANGES: Readonly<Record<string, (top: string) => Promise<unknown>>> = {
    rewritten: (top) => writeFile(`${top}/d/f`, "old and new"),
    "appended to": (top) => appendFile(`${top}/d/f`, " and new"),
    patched: (top) => writeFile(`${top}/d/f`, "old and new", { flag: "r+" }),
    "renamed over": (top) => rename(`${top}/next/f`, `${top}/d/f`),
    "swapped with its directory": async (top) => {
      await rename(`${top}/d`, `${top}/former`);
      await rename(`${top}/next`, `${top}/d`);
    },
    "swapped by a symbolic link": async (top) => {
      await symlink("next", `${top}/link.new`);
      await rename(`${top}/link.new`, `${top}/link`);
    },
    "changed by another of its names": async (top) => {
      await link(`${top}/d/f`, `${top}/other`);
      await appendFile(`${top}/other`, " and new");
    },
  };
  for (const [name, change] of Object.entries(CHANGES))
    test(`an open sees a file that the other has ${name}`, async () => {
      await mounted.files.writeFile(`/${name}/d/f`, "old");
      await mounted.files.writeFile(`/${name}/next/f`, "old and new");
      await symlink("d", there(`/${name}/link`));
      for (const _ of ["cold", "cached"]) assert.equal(await read(here(`/${name}/link/f`)), "old");
      await change(there(name));
      assert.equal(await read(here(`/${name}/link/f`)), "old and new");
    });

  test("the holder of a lock file gets current attributes, also in other directories", async () => {
    const locks = { file: (path: string) => writeFile(path, "", { flag: "wx" }), directory: mkdir };
    for (const [kind, lock] of Object.entries(locks))
      for (const [name, change] of Object.entries(CHANGES)) {
        const top = `/${kind} ${name}`;
        await mounted.files.writeFile(`${top}/d/f`, "old");
        await mounted.files.writeFile(`${top}/next/f`, "old and new");
        await symlink("d", there(`${top}/link`));
        assert.equal((await stat(here(`${top}/link/f`))).size, 3);
        await change(there(top));
        await lock(here(`${top}.lock`));
        assert.equal((await stat(here(`${top}/link/f`))).size, 11, top);
      }
  });

  test("an open sees that a name was made, moved or removed", async () => {
    await assert.rejects(read(here("/name")), { code: "ENOENT" });
    await writeFile(there("/name"), "made");
    assert.equal(await read(here("/name")), "made");
    await rename(there("/name"), there("/moved"));
    assert.equal(await read(here("/moved")), "made");
    await assert.rejects(read(here("/name")), { code: "ENOENT" });
    await unlink(there("/moved"));
    await assert.rejects(read(here("/moved")), { code: "ENOENT" });
  });

  test("an open file keeps its bytes when the other rewrites or removes it", async () => {
    const { files, cluster } = mounted;
    const content = Buffer.alloc(2 << 20, "old");
    await mkdir(here("/kept"));
    for (const name of ["rewritten", "removed", "closed"])
      await files.writeFile(`/kept/${name}`, content);
    const readers = [await open(here("/kept/rewritten")), await open(here("/kept/removed"))];
    const [block] = (await files.getStatus("/kept/closed")).blocks;
    const blockFile = `${cluster.dir}/worker-1/cache/alluxioworker/${block?.id}`;
    assert.ok(existsSync(blockFile));
    await writeFile(there("/kept/rewritten"), "new");
    for (const name of ["removed", "closed"]) await unlink(there(`/kept/${name}`));
    await cluster.until("blocks that nobody has open are freed", () => !existsSync(blockFile));
    assert.equal(await read(here("/kept/rewritten")), "new");
    for (const reader of readers) assert.ok(content.equals(await reader.readFile()));
  });

  test("all appends arrive, also to a file that both create", async () => {
    const linesOf = (host: number) => Array.from({ length: 15 }, (_, at) => `${host}.${at}`);
    await Promise.all(
      [0, 1].map(async (host) => {
        for (const line of linesOf(host))
          await appendFile(mounted.at("/results", host), `${line}\n`);
      }),
    );
    const all = await text("/results");
    assert.deepEqual(all.trim().split("\n").sort(), [...linesOf(0), ...linesOf(1)].sort());
    assert.deepEqual([await read(here("/results")), await read(there("/results"))], [all, all]);
  });

  test("a file that a silent program has emptied keeps what the other appends", async () => {
    await writeFile(here("/silent"), "old");
    const silent = await open(here("/silent"), "w");
    await silent.sync();
    assert.equal(await read(there("/silent")), "");
    await appendFile(there("/silent"), "theirs");
    assert.equal(await read(here("/silent")), "theirs");
    await silent.close();
    assert.equal(await text("/silent"), "theirs");
  });

  test("a lock excludes the other after its open file was evicted", PYTHON, async (t) => {
    await mounted.files.writeFile("/evicted", "x", { writeType: "CACHE_THROUGH" });
    const [a, b] = [program(t, 0), program(t, 1)];
    await a("(f := open('evicted'))");
    await mounted.files.delete("/evicted", { isAlluxioOnly: true });
    assert.equal(await a("flock(f, LOCK_EX)"), "None");
    assert.equal(await b("flock(f := open('evicted'), LOCK_EX | LOCK_NB)"), "EAGAIN");
  });

  test("the other reads a log that stays open", async () => {
    const log = await open(here("/log"), "a");
    for (const shown of ["line\n", "line\nline\n"]) {
      await log.write("line\n");
      await mounted.cluster.until("it is there", async () => (await read(there("/log"))) === shown);
    }
  });

  test(
    "a flock excludes the other, can be interrupted, and ends with its descriptor",
    PYTHON,
    async (t) => {
      const [a, b] = [program(t, 0), program(t, 1)];
      for (const run of [a, b]) assert.match(await run("(f := open('flock', 'w'))"), /TextIO/);
      assert.equal(await a("flock(f, LOCK_EX)"), "None");
      assert.equal(await b("flock(f, LOCK_SH | LOCK_NB)"), "EAGAIN");
      assert.equal(await b("signal.setitimer(0, 0.2), flock(f, LOCK_EX)"), "EINTR");
      const waiting = b("flock(f, LOCK_EX)");
      await a("f.close()");
      assert.equal(await waiting, "None");
    },
  );

  test(
    "range locks conflict where they overlap, and show the holder's writes",
    PYTHON,
    async (t) => {
      await writeFile(here("/ranges"), "0123456789");
      const [a, b] = [program(t, 0), program(t, 1)];
      for (const run of [a, b]) await run("os.pread(f := os.open('ranges', os.O_RDWR), 10, 0)");
      await a("lockf(f, LOCK_EX, 4, 2), os.pwrite(f, b'abcd', 2)");
      assert.equal(await b("lockf(f, LOCK_EX | LOCK_NB, 2, 0)"), "None");
      assert.equal(await b("lockf(f, LOCK_SH | LOCK_NB, 1, 5)"), "EAGAIN");
      const asked = "struct.pack('hhqqi4x', F_RDLCK, 0, 0, 0, 0)";
      assert.equal(
        await b(`struct.unpack('hhqqi4x', fcntl(f, F_GETLK, ${asked}))[:4]`),
        "(1, 0, 2, 4)",
      );
      await a("lockf(f, LOCK_UN)");
      assert.equal(await b("lockf(f, LOCK_SH | LOCK_NB) or os.pread(f, 10, 0)"), "b'01abcd6789'");
    },
  );

  test(
    "two SQLite writers lose nothing while the leader is killed, and locks survive",
    PYTHON,
    async (t) => {
      const { cluster } = mounted;
      const [a, b] = [program(t, 0), program(t, 1)];
      await a("flock(f := open('held', 'w'), LOCK_EX)");
      const leader = await cluster.leader();
      const committed: number[] = [];
      const exits = [0, 1].map((host) => {
        const { child, lines } = python(t, SQLITE_WRITER, mounted.at("/db", host), "12");
        lines.on("line", (line) => committed.push(Number(line)));
        return once(child, "close");
      });
      await cluster.until(
        "a later transaction is under way",
        async () => committed.length >= 4 && mounted.files.exists("/db-journal"),
      );
      cluster.kill("master", leader, "SIGKILL");
      assert.deepEqual(
        (await Promise.all(exits)).map(([code]) => code),
        [0, 0],
      );
      const all = Array.from({ length: 24 }, (_, at) => at + 1);
      assert.deepEqual(
        committed.sort((x, y) => x - y),
        all,
      );
      for (const run of [a, b]) {
        const query = (sql: string) =>
          run(`__import__('sqlite3').connect('db').execute('${sql}').fetchone()[0]`);
        assert.equal(await query("pragma integrity_check"), "ok");
        assert.equal(await query("select group_concat(n) from t"), all.join());
      }
      assert.equal(await b("flock(f := open('held'), LOCK_EX | LOCK_NB)"), "EAGAIN");
    },
  );

  test("a holder whose session has expired cannot write until it lets go", PYTHON, async (t) => {
    await mounted.unmount(1, "--lazy");
    await mounted.mount(1, "-Drockpool.mount.session.timeout=3s");
    const pid = await mounted.pid(1);
    const [next, holder] = [program(t, 0), program(t, 1)];
    const write = (word: string) =>
      `os.write(g := os.open('fenced', os.O_WRONLY), b'${word}') and os.close(g)`;
    await writeFile(here("/fenced"), "none");
    await holder("flock(f := open('fence', 'w'), LOCK_EX)");
    process.kill(pid, "SIGSTOP");
    t.after(() => process.kill(pid, "SIGCONT"));
    await next(`flock(f := open('fence'), LOCK_EX), ${write("next")}, flock(f, LOCK_UN)`);
    process.kill(pid, "SIGCONT");
    assert.equal(await holder(write("late")), "EIO");
    assert.equal(await holder("os.unlink('fenced')"), "EIO");
    assert.equal(await text("/fenced"), "next");
    await holder(`flock(f, LOCK_UN), flock(f, LOCK_EX), ${write("anew")}`);
    assert.equal(await text("/fenced"), "anew");
  });
});
