/**
 * Files that programs have open in a mount while another client moves them, or their directories.
 * @module
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  type FileHandle,
  mkdir,
  readFile,
  rename,
  rmdir,
  stat,
  unlink,
  writeFile,
} from "node:fs/promises";
import { constants } from "node:os";
import { join } from "node:path";
import { before, describe, test } from "node:test";
import type { FileSystem } from "../../src/client/file_system.ts";
import type { LocalCluster } from "./local_cluster.ts";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

const MiB = 1024 * 1024;
const STALE = { errno: -constants.errno.ESTALE };
/** More than a mount keeps in memory, and than a block of these tests. */
const LARGE = "0123456789abcde".repeat(0.15 * MiB);

/** A way to write a file: what the program does before others move it, and after that. */
type Way = {
  readonly old: string | null;
  readonly flags: string;
  readonly begin: (file: FileHandle) => Promise<unknown>;
  readonly end: (file: FileHandle) => Promise<unknown>;
  readonly result: string;
};

const nothing = async () => {};
const writes = (text: string, at?: number) => (file: FileHandle) => file.write(text, at);
const syncs = (text: string) => (file: FileHandle) => file.write(text).then(() => file.sync());
const rewritesFront = async (file: FileHandle) => {
  await file.write(LARGE);
  await file.write("X", 0);
};

function way(old: string | null, flags: string, steps: readonly Way["end"][], result: string): Way {
  const [begin = nothing, end = nothing] = steps;
  return { old, flags, begin, end, result };
}

const WAYS: Readonly<Record<string, Way>> = {
  new: way(null, "w", [writes("a"), writes("b")], "ab"),
  "new, large later": way(null, "w", [writes("a"), writes(LARGE)], `a${LARGE}`),
  "new, large": way(null, "w", [writes(LARGE), writes(LARGE)], LARGE + LARGE),
  "new, changed later": way(null, "w", [writes(LARGE), writes("X", 0)], `X${LARGE.slice(1)}`),
  "new, changed": way(null, "w", [rewritesFront, writes("Y", 1)], `XY${LARGE.slice(2)}`),
  "new, synced": way(null, "w", [syncs("a"), syncs("b")], "ab"),
  "new, large, synced": way(null, "w", [syncs(LARGE), writes("b")], `${LARGE}b`),
  rewritten: way("old", "w", [writes("a"), writes("b")], "ab"),
  "rewritten, large": way("old", "w", [writes(LARGE), writes(LARGE)], LARGE + LARGE),
  "rewritten, changed later": way(
    "old",
    "w",
    [writes(LARGE), writes("X", 0)],
    `X${LARGE.slice(1)}`,
  ),
  changed: way(LARGE, "r+", [writes("Y", 1), writes("X", 0)], `XY${LARGE.slice(2)}`),
  "changed later": way(LARGE, "r+", [nothing, writes("X", 0)], `X${LARGE.slice(1)}`),
  cut: way(LARGE, "r+", [nothing, (file) => file.truncate(3)], "012"),
  appended: way("old", "a", [writes("a"), writes("b")], "oldab"),
  "appended, large": way(LARGE, "a", [writes("a"), writes("b")], `${LARGE}ab`),
  "appended later": way(LARGE, "a", [nothing, writes("b")], `${LARGE}b`),
};

describe("open files of a mount that others move", { skip: reasonNotToMount() }, () => {
  const mounted = useMount(["-Drockpool.mount.commit.interval=1h"]);
  const { at, open, text } = mounted;
  let cluster: LocalCluster;
  let files: FileSystem;

  before(async () => {
    ({ cluster, files } = mounted);
    await files.setPathDefaults("/", new Map([["alluxio.user.block.size.bytes.default", "1MB"]]));
    const through = new Map([["alluxio.user.file.writetype.default", "CACHE_THROUGH"]]);
    await files.setPathDefaults("/through", through);
    await mounted.mountAgain(0); // reads the defaults
  });

  /** All files below a directory, hidden ones too. */
  async function filesBelow(directory: string): Promise<readonly string[]> {
    const paths: string[] = [];
    for await (const { path, isDirectory } of files.listStatus(directory, { isRecursive: true }))
      if (!isDirectory) paths.push(path.slice(directory.length + 1));
    return paths.sort();
  }

  /** Opens a file for each way in `top`/a/b/c, and writes the first part. */
  async function begin(top: string, ways: readonly (readonly [string, Way])[]) {
    await mkdir(at(`${top}/a/b/c`), { recursive: true });
    const opened = [];
    for (const [name, one] of ways) {
      if (one.old !== null) await files.writeFile(`${top}/a/b/c/${name}`, one.old);
      const file = await open(at(`${top}/a/b/c/${name}`), one.flags);
      await one.begin(file);
      opened.push({ ...one, name, file });
    }
    return opened;
  }

  /** Writes the rest, and closes the file. @returns the first error */
  async function finish({ file, end }: Way & { readonly file: FileHandle }): Promise<unknown> {
    const failure = (step: Promise<unknown>) =>
      step.then(
        () => null,
        (error: unknown) => error,
      );
    const [ofWrite, ofClose] = [await failure(end(file)), await failure(file.close())];
    return ofWrite ?? ofClose;
  }

  const moveDirectory = async (top: string) => {
    await files.rename(`${top}/a`, `${top}/moved`);
    return "moved/b/c";
  };
  const moveFiles = async (top: string, names: readonly string[]) => {
    await files.createDirectory(`${top}/moved`);
    for (const name of names) await files.rename(`${top}/a/b/c/${name}`, `${top}/moved/${name}`);
    return "moved";
  };
  const MOVES = [
    ["directory", moveDirectory],
    ["file", moveFiles],
  ] as const;

  for (const [what, move] of MOVES)
    for (const oldName of ["free", "taken", "taken and seen"])
      for (const store of oldName === "taken" ? ["later", "through"] : ["later"])
        test(`writes follow a moved ${what} whose old name is ${oldName} (${store})`, async () => {
          const top = `/${store}/${what} ${oldName}`;
          const ways = Object.entries(WAYS);
          const names = ways.map(([name]) => name);
          const opened = await begin(top, ways);
          const place = await move(top, names);
          const theirs = oldName === "free" ? [] : names.map((name) => `a/b/c/${name}`);
          for (const path of theirs) await files.writeFile(`${top}/${path}`, "theirs");
          if (oldName === "taken and seen")
            for (const path of theirs)
              await cluster.until(`the mount shows their ${path}`, async () => {
                return (await readFile(at(`${top}/${path}`), "utf8")) === "theirs";
              });
          const wrong: string[] = [];
          for (const one of opened) {
            const error = await finish(one);
            if (error !== null) wrong.push(`${one.name}: ${error}`);
            else if ((await text(`${top}/${place}/${one.name}`)) !== one.result)
              wrong.push(`${one.name}: other bytes`);
          }
          for (const path of theirs)
            if ((await text(`${top}/${path}`)) !== "theirs") wrong.push(`${path} was replaced`);
          assert.deepEqual(wrong, []);
          const ours = names.map((name) => `${place}/${name}`);
          assert.deepEqual(await filesBelow(top), [...theirs, ...ours].sort());
        });

  for (const oldName of ["free", "taken"])
    test(`writes into a removed directory whose name is ${oldName} end with ESTALE`, async () => {
      const top = `/removed ${oldName}`;
      const opened = await begin(top, Object.entries(WAYS));
      await files.delete(`${top}/a`, { isRecursive: true, isUnchecked: true });
      if (oldName === "taken") await files.createDirectory(`${top}/a/b/c`);
      const outcomes: [string, unknown][] = [];
      for (const one of opened)
        outcomes.push([one.name, ((await finish(one)) as NodeJS.ErrnoException | null)?.errno]);
      assert.deepEqual(
        outcomes,
        opened.map(({ name }) => [name, STALE.errno]),
      );
      assert.deepEqual(await filesBelow(top), []);
    });

  for (const isSeen of [false, true])
    test(`a new file of the old name stays when the moved one is gone (seen: ${isSeen})`, async () => {
      const top = `/moved and gone ${isSeen}`;
      const names = Object.keys(WAYS);
      const opened = await begin(top, Object.entries(WAYS));
      await moveFiles(top, names);
      await files.delete(`${top}/moved`, { isRecursive: true, isUnchecked: true });
      for (const name of names)
        await files.writeFile(`${top}/a/b/c/${name}`, "theirs", { mode: 0o644 });
      for (const one of opened) {
        const path = `${top}/a/b/c/${one.name}`;
        if (isSeen)
          await cluster.until(`the mount shows their ${path}`, async () => {
            return (await readFile(at(path), "utf8")) === "theirs";
          });
        await assert.rejects(one.file.chmod(0o600), STALE, one.name);
        assert.equal(((await finish(one)) as NodeJS.ErrnoException)?.errno, STALE.errno, one.name);
        assert.equal(await text(path), "theirs", one.name);
        assert.equal((await files.getStatus(path)).mode, 0o644, one.name);
      }
    });

  test("a program writes a file anew that others have replaced, whoever has the old one open", async () => {
    await files.writeFile("/replaced/f", "old");
    const first = await open(at("/replaced/f"), "w");
    await first.write("first");
    await files.writeFile("/replaced/f", "theirs", { isOverwrite: true });
    await writeFile(at("/replaced/f"), "second");
    await first.close();
    assert.equal(await text("/replaced/f"), "second");
  });

  test("a program writes a file anew that others have changed in the under store before", async () => {
    for (const top of ["/later", "/through"]) {
      // The mount may lease a directory that other tests use, and its files then count as read.
      const path = `${top}/unread/changed in the store`;
      await files.writeFile(path, "old", { writeType: "THROUGH" });
      await stat(at(path));
      await writeFile(join(cluster.dir, "underFSStorage", path), "theirs");
      await writeFile(at(path), "mine");
      assert.equal(await text(path), "mine");
    }
  });

  test("writes follow when a file takes the old name of their directory", async () => {
    await files.writeFile("/blocked/a/log", "old ");
    const log = await open(at("/blocked/a/log"), "a");
    await files.rename("/blocked/a", "/blocked/b");
    await files.writeFile("/blocked/a", "theirs");
    await log.write("new");
    await log.close();
    assert.equal(await text("/blocked/b/log"), "old new");
  });

  test("writes follow into a directory that their user may not enter", async () => {
    await files.createDirectory("/closed", { mode: 0o700 });
    await files.createDirectory("/open", { mode: 0o777 });
    const script = `echo old >"$0"; exec 3>>"$0"; echo opened; read go; echo new >&3; exec 3>&-`;
    const nobody = { uid: 65534, gid: 65534, cwd: "/" };
    const shell = spawn("sh", ["-ec", script, at("/open/log")], nobody);
    const ended = once(shell, "exit");
    await Promise.race([once(shell.stdout, "data"), ended]);
    await files.rename("/open", "/closed/open").finally(() => shell.stdin.end("\n"));
    assert.deepEqual(await ended, [0, null]);
    assert.equal(await text("/closed/open/log"), "old\nnew\n");
    assert.equal((await files.getStatus("/closed/open/log")).owner, "nobody");
  });

  const CHANGES: Readonly<Record<string, (top: string) => Promise<string>>> = {
    "mv to a directory that its user may not change": async (top) => {
      await mkdir(at(`${top}/b`), { mode: 0o755 });
      return rename(at(`${top}/a/f`), at(`${top}/b/f`)).then(() => "b/f");
    },
    "mv to a directory that its user may not enter": async (top) => {
      await mkdir(at(`${top}/b`), { mode: 0o700 });
      return rename(at(`${top}/a/f`), at(`${top}/b/f`)).then(() => "b/f");
    },
    "mv of its directory to one that its user may not enter": async (top) => {
      await mkdir(at(`${top}/b`), { mode: 0o700 });
      return rename(at(`${top}/a`), at(`${top}/b/a`)).then(() => "b/a/f");
    },
    "mv, and the removal of its old directory": async (top) => {
      await rename(at(`${top}/a/f`), at(`${top}/f`));
      return files.delete(`${top}/a`, { isRecursive: true }).then(() => "f");
    },
    "chmod of its directory": (top) =>
      files.setAttribute(`${top}/a`, { mode: 0o555 }).then(() => "a/f"),
  };
  for (const [index, [name, change]] of Object.entries(CHANGES).entries())
    for (const lengthBytes of [1, 2 * MiB])
      test(`a file with ${lengthBytes} new bytes is written to its end after ${name}`, async () => {
        const top = `/midway-${index}-${lengthBytes}`;
        await files.createDirectory(`${top}/a`, { isRecursive: true, mode: 0o777 });
        await files.setAttribute(top, { mode: 0o777 });
        await files.writeFile(`${top}/a/f`, "old", { mode: 0o666 });
        // The shell closes a copy of the descriptor before the command writes.
        const command = `print "x" x ${lengthBytes}; STDOUT->flush; warn; <STDIN>; print "y"; close STDOUT or die`;
        const nobody = { uid: 65534, gid: 65534, cwd: "/" };
        const words = ["-c", `exec perl -e "$1" >"$0"`, at(`${top}/a/f`), command];
        const writer = spawn("sh", words, nobody);
        const ended = once(writer, "exit");
        await Promise.race([once(writer.stderr, "data"), ended]);
        const path = await change(top).finally(() => writer.stdin.end("\n"));
        assert.deepEqual(await ended, [0, null]);
        assert.ok((await text(`${top}/${path}`)) === `${"x".repeat(lengthBytes)}y`);
        assert.deepEqual(await filesBelow(top), [path]);
      });

  test("a program syncs while its directory moves all the time", async () => {
    await mkdir(at("/restless/0"), { recursive: true });
    const log = await open(at("/restless/0/log"), "a");
    let turns = 0;
    const moves = (async () => {
      for (; turns < 40; turns++) {
        await files.rename(`/restless/${turns}`, `/restless/${turns + 1}`);
        await files.createDirectory(`/restless/${turns}`);
      }
    })();
    let lines = "";
    while (turns < 40) {
      await syncs("line\n")(log);
      lines += "line\n";
    }
    await moves;
    await log.close();
    assert.equal(await text("/restless/40/log"), lines);
    assert.deepEqual(await filesBelow("/restless"), ["40/log"]);
  });

  test("programs make files in a directory while this mount renames it", async () => {
    const top = "/through/busy";
    await files.createDirectory(`${top}/0`, { isRecursive: true });
    const directory = await open(at(`${top}/0`));
    const names: string[] = [];
    const make = async (name: string, content: string) => {
      names.push(name);
      await writeFile(`/proc/self/fd/${directory.fd}/${name}`, content);
    };
    for (let turn = 0; turn < 20; turn++)
      await Promise.all([
        make(`${turn} before`, "small").then(() => make(`${turn} next`, "small")),
        rename(at(`${top}/${turn}`), at(`${top}/${turn + 1}`)),
        make(`${turn} large`, LARGE),
      ]);
    await directory.close();
    assert.deepEqual(await filesBelow(`${top}/20`), names.sort());
    for (const name of names)
      assert.ok(
        (await text(`${top}/20/${name}`)) === (name.endsWith("large") ? LARGE : "small"),
        name,
      );
  });

  test("programs find the files of a directory while this mount renames it", async () => {
    const turns = [...Array(20).keys()];
    for (const turn of turns)
      for (const name of ["asked", "removed"])
        await files.writeFile(`/through/found/0/in/${name} ${turn}`, "small");
    const directory = await open(at("/through/found/0/in"));
    const inside = (name: string) => `/proc/self/fd/${directory.fd}/${name}`;
    try {
      for (const turn of turns)
        await Promise.all([
          rename(at(`/through/found/${turn}`), at(`/through/found/${turn + 1}`)),
          stat(inside(`asked ${turn}`)),
          unlink(inside(`removed ${turn}`)),
        ]);
      await assert.rejects(stat(inside("removed 0")), { code: "ENOENT" });
    } finally {
      await directory.close();
    }
    const kept = turns.map((turn) => `asked ${turn}`);
    assert.deepEqual(await filesBelow("/through/found/20/in"), kept.sort());
  });

  test("a moved file is read, asked for and changed by its descriptor", async () => {
    await mkdir(at("/held/a"), { recursive: true });
    await files.writeFile("/held/a/stored", LARGE, { writeType: "THROUGH" });
    const reader = await open(at("/held/a/stored"));
    const file = await open(at("/held/a/f"), "w+");
    await syncs(LARGE)(file);
    await files.rename("/held/a", "/held/b");
    await files.writeFile("/held/a/f", "theirs", { mode: 0o644 });
    await file.chmod(0o600);
    await file.utimes(1000, 2000);
    const { size, nlink, mode, mtimeMs } = await file.stat();
    assert.deepEqual([size, nlink, mode & 0o777, mtimeMs], [LARGE.length, 1, 0o600, 2_000_000]);
    assert.equal((await file.read(Buffer.alloc(3), 0, 3, 0)).buffer.toString(), "012");
    assert.ok((await reader.readFile("utf8")) === LARGE);
    for (const one of [file, reader]) await one.close();
    const modes = [await files.getStatus("/held/a/f"), await files.getStatus("/held/b/f")];
    assert.deepEqual(
      modes.map((status) => status.mode),
      [0o644, 0o600],
    );
  });

  test("what programs do to the old name leaves a moved file alone", async () => {
    const deeds: Record<string, (path: string) => Promise<void>> = {
      emptied: (path) => writeFile(path, "next"),
      appended: (path) => writeFile(path, "next", { flag: "a" }),
      removed: (path) => unlink(path),
      renamed: (path) => rename(path, `${path}.2`),
      replaced: (path) => writeFile(`${path}~`, "next").then(() => rename(`${path}~`, path)),
    };
    await mkdir(at("/rotated"));
    for (const [name, deed] of Object.entries(deeds))
      for (const isOpen of [true, false]) {
        const path = `/rotated/${name} ${isOpen}`;
        await files.writeFile(path, "old ");
        const log = await open(at(path), "a");
        await log.write("mine");
        if (!isOpen) await log.close();
        await stat(at(path));
        await files.rename(path, `${path}.1`);
        await files.writeFile(path, "");
        await deed(at(path));
        await log.close();
        assert.equal(await text(`${path}.1`), "old mine", path);
        if (name === "removed" || name === "renamed") assert.ok(!(await files.exists(path)), path);
        else assert.equal(await text(path), "next", path);
      }
  });

  test("programs of this host share a moved file under its new name", async () => {
    await files.writeFile("/shared/a/log", "old ");
    const log = await open(at("/shared/a/log"), "a");
    await log.write("one ");
    await files.rename("/shared/a", "/shared/b");
    await cluster.until("the new name leads to the open file", async () => {
      return (await readFile(at("/shared/b/log"), "utf8")) === "old one ";
    });
    await writeFile(at("/shared/b/log"), "two ", { flag: "a" });
    await log.write("three");
    await log.close();
    assert.equal(await text("/shared/b/log"), "old one two three");
  });

  test("a new version on its way outlives the directory that its file has left", async () => {
    await files.writeFile("/left/a/log", LARGE);
    const log = await open(at("/left/a/log"), "a");
    await log.write("one");
    await files.rename("/left/a/log", "/left/log");
    await rmdir(at("/left/a"));
    await log.write("two");
    await log.close();
    assert.ok((await text("/left/log")) === `${LARGE}onetwo`);
    assert.deepEqual(await filesBelow("/left"), ["log"]);
  });

  test("a removed file that only its store had stays readable and writable", async () => {
    const store = join(cluster.dir, "other");
    await mkdir(join(store, "a"), { recursive: true });
    await writeFile(join(store, "a", "f"), LARGE);
    await files.mount("/other", store);
    const file = await open(at("/other/a/f"), "r+");
    await unlink(at("/other/a/f"));
    await files.rename("/other/a", "/other/b");
    await file.write("X", 0);
    assert.ok((await file.readFile("utf8")) === `X${LARGE.slice(1)}`);
    await file.close();
    await cluster.until("it is gone", async () => (await filesBelow("/other")).length === 0);
  });
});
