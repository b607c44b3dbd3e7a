/**
 * A mounted directory of a real cluster, used by programs that know nothing of it: tar, git, rsync,
 * sqlite3 and cp.
 * @module
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync, statSync } from "node:fs";
import {
  access,
  chmod,
  link,
  mkdir,
  mkdtemp,
  open,
  readdir,
  readFile,
  rename,
  rm,
  rmdir,
  stat,
  statfs,
  symlink,
  truncate,
  unlink,
  utimes,
  writeFile,
} from "node:fs/promises";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { finished } from "node:stream/promises";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { formatSize } from "../../src/base/common/units.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { mountAt } from "../../src/front_ends/fuse/kernel/mount_point.ts";
import { LocalCluster } from "./local_cluster.ts";
import { randomOperations } from "./random_file.ts";
import { hasProgram, reasonNotToMount } from "./this_host.ts";

const MiB = 1024 * 1024;
const run = promisify(execFile);

const code = (wanted: string) => (error: unknown) =>
  (error as NodeJS.ErrnoException).code === wanted;

describe("a mount", { skip: reasonNotToMount() }, () => {
  let cluster: LocalCluster;
  let files: FileSystem;
  /** The mounted folder, and one beside it on a local disk. */
  let folder: string;
  let local: string;
  const at = (...names: readonly string[]) => join(folder, ...names);
  const spool = () => `-Drockpool.mount.spool.path=${join(cluster.dir, "spool")}`;
  const mount = async (...words: readonly string[]) => {
    const result = await cluster.cli(
      "mount",
      spool(),
      "-Drockpool.mount.commit.interval=1h",
      ...words,
      "/data",
      folder,
    );
    assert.equal(result.exit, 0, result.stdout + result.stderr);
  };

  before(async () => {
    cluster = await LocalCluster.start({ masters: 3, workers: 1 });
    files = await FileSystem.connect({ masters: cluster.masters });
    await files.createDirectory("/data");
    local = await mkdtemp(join(tmpdir(), "rockpool-local-"));
    folder = await mkdtemp(join(tmpdir(), "rockpool-mount-"));
    await mount();
  });
  after(async () => {
    if (folder !== undefined && mountAt(folder) !== null)
      await cluster.cli("unmount", "--lazy", folder);
    await files?.close();
    await cluster?.stop();
    for (const one of [folder, local]) if (one !== undefined) await rm(one, { recursive: true });
  });

  test("files of the cluster are files of this host, and the other way round", async () => {
    const large = Buffer.alloc(5 * MiB + 7, "0123456789abcde");
    await files.writeFile("/data/large", large);
    assert.ok(large.equals(await readFile(at("large"))));
    await mkdir(at("d"));
    await writeFile(at("d", "new"), large);
    await writeFile(at("d", "small"), "hello");
    assert.ok(large.equals(Buffer.from(await files.readFile("/data/d/new"))));
    assert.equal(Buffer.from(await files.readFile("/data/d/small")).toString(), "hello");
    assert.deepEqual((await readdir(at("d"))).sort(), ["new", "small"]);
    const { size, mode, mtimeMs } = await stat(at("d", "small"));
    assert.deepEqual([size, mode & 0o777], [5, 0o644]);
    assert.equal(Math.floor(mtimeMs), (await files.getStatus("/data/d/small")).modifiedMs);
    await rm(at("d"), { recursive: true });
    assert.equal(await files.exists("/data/d"), false);
  });

  test("df, the capacity report and the web UI agree with the disks", async () => {
    await files.writeFile("/data/cached", Buffer.alloc(3 * MiB), { writeType: "MUST_CACHE" });
    const store = join(cluster.dir, "underFSStorage");
    // Other programs use the disk, too.
    await cluster.until("df shows the under store's disk", async () => {
      const [shown, disk] = [await statfs(folder), await statfs(store)];
      const size = disk.blocks * disk.bsize;
      const isNear = (field: "blocks" | "bfree" | "bavail") =>
        Math.abs(shown[field] * shown.bsize - disk[field] * disk.bsize) < size / 100;
      return isNear("blocks") && isNear("bfree") && isNear("bavail");
    });
    const cache = join(cluster.dir, "worker-1", "cache", "alluxioworker");
    const { webPort } = cluster.node("master", await cluster.leader());
    await cluster.until("the used capacity is what lies on the worker's disk", async () => {
      const blocks = (await readdir(cache)).filter((name) => /^\d+$/.test(name));
      // The worker deletes blocks of removed files at any moment.
      const found = blocks.map((name) => statSync(join(cache, name), { throwIfNoEntry: false }));
      const bytes = found.reduce((sum, block) => sum + (block?.size ?? 0), 0);
      const reply = await fetch(`http://localhost:${webPort}/api/v1/master/webui_overview`);
      const web = (await reply.json()) as Readonly<Record<string, unknown>>;
      const { stdout } = await cluster.cli("fsadmin", "report", "capacity");
      return [formatSize(bytes), web["usedCapacity"]].every((used) =>
        stdout.includes(`Used Capacity: ${used}\n`),
      );
    });
    await rm(at("cached"));
  });

  test("df shows the room that a quota leaves, and what exceeds it is EDQUOT", async () => {
    const target = { path: "/data" };
    await files.quotas.set(target, { filesMax: 1000 });
    const [{ bytes } = { bytes: -1 }] = (await files.quotas.at("/data")).quotas;
    await files.quotas.set(target, { bytesMax: bytes + 3 * MiB });
    const freeBytes = () => statfs(folder).then(({ bavail, bsize }) => bavail * bsize);
    await cluster.until("df shows it", async () => (await freeBytes()) === 3 * MiB);
    // The mount's own changes show at once.
    await writeFile(at("one"), Buffer.alloc(2 * MiB));
    assert.equal(await freeBytes(), MiB);
    await rm(at("one"));
    assert.equal(await freeBytes(), 3 * MiB);
    await writeFile(at("one"), Buffer.alloc(2 * MiB));
    // Node has no name for EDQUOT.
    await assert.rejects(writeFile(at("two"), Buffer.alloc(2 * MiB)), { errno: -122 });
    await files.quotas.set(target, { bytesMax: null, filesMax: null });
    await writeFile(at("two"), Buffer.alloc(2 * MiB));
    for (const name of ["one", "two"]) await rm(at(name));
  });

  test("programs get the errors that they expect", async () => {
    await assert.rejects(readFile(at("nothing")), code("ENOENT"));
    await writeFile(at("file"), "");
    await assert.rejects(open(at("file"), "wx"), code("EEXIST"));
    await assert.rejects(readdir(at("file")), code("ENOTDIR"));
    await mkdir(at("full"));
    await writeFile(at("full", "x"), "");
    await assert.rejects(rmdir(at("full")), code("ENOTEMPTY"));
    await assert.rejects(link(at("full"), at("hard link")), code("EPERM"));
    await assert.rejects(writeFile(at("n".repeat(256)), ""), code("ENAMETOOLONG"));
    await rm(at("full"), { recursive: true });
  });

  test("a file may be written in any order, and readers elsewhere see whole versions", async () => {
    const path = at("changed");
    await writeFile(path, "0123456789");
    const file = await open(path, "r+");
    await file.write("ab", 4);
    assert.equal(await readFile(path, "utf8"), "0123ab6789");
    const seen = async () => Buffer.from(await files.readFile("/data/changed")).toString();
    assert.equal(await seen(), "0123456789", "the old version until the new one is whole");
    await file.sync();
    assert.equal(await seen(), "0123ab6789");
    await file.truncate(6);
    await file.close();
    assert.equal(await seen(), "0123ab");
    await writeFile(path, "!", { flag: "a" });
    await truncate(path, 9);
    assert.equal(await seen(), "0123ab!\0\0");
    const names: string[] = [];
    for await (const { name } of files.listStatus("/data")) names.push(name);
    assert.deepEqual(
      names.filter((name) => name.startsWith(".")),
      [],
      "nothing is left",
    );
  });

  test("others see no part of a new file, in whatever order it is written", async () => {
    for (const change of ["write", "read", "empty"]) {
      const file = await open(at("parts"), "w+");
      const content = Buffer.alloc(2 * MiB, "0123456789abcde");
      await file.write(content);
      await chmod(at("parts"), 0o640);
      if (change === "write") await file.write("first", 0);
      if (change === "read") await file.read(Buffer.alloc(5), 0, 5, 0);
      if (change === "empty") await file.truncate(0);
      assert.equal((await files.getStatus("/data/parts")).isCompleted, false, change);
      await file.write("last", 3 * MiB);
      const expected = Buffer.alloc(3 * MiB + 4);
      if (change !== "empty") content.copy(expected);
      if (change === "write") expected.write("first");
      expected.write("last", 3 * MiB);
      await file.close();
      assert.ok(expected.equals(Buffer.from(await files.readFile("/data/parts"))), change);
      assert.equal((await files.getStatus("/data/parts")).mode, 0o640);
      await rm(at("parts"));
    }
  });

  test("what others have written is neither lost nor mixed with bytes written here", async () => {
    const path = at("log");
    const seen = async () => Buffer.from(await files.readFile("/data/log")).toString();
    await writeFile(path, "one ");
    await stat(path);
    await files.writeFile("/data/log", "one two ", { isOverwrite: true });
    await writeFile(path, "three", { flag: "a" });
    assert.equal(await seen(), "one two three");
    const file = await open(path, "r+");
    await files.writeFile("/data/log", "theirs is longer", { isOverwrite: true });
    await file.write("mine", 4);
    await assert.rejects(file.close(), { errno: -constants.errno.ESTALE });
    assert.equal(await seen(), "theirs is longer");
    const theirs = await files.createFile("/data/new");
    assert.equal((await stat(at("new"))).size, 0);
    theirs.end("theirs ");
    await finished(theirs);
    await writeFile(at("new"), "mine", { flag: "a" });
    assert.equal(Buffer.from(await files.readFile("/data/new")).toString(), "theirs mine");
  });

  test("what others have written into the under store is neither lost nor mixed", async () => {
    const store = join(cluster.dir, "underFSStorage", "data");
    await files.persist("/data");
    await cluster.until("the store has the directory", async () => existsSync(store));
    await writeFile(join(store, "direct"), "one ");
    assert.equal(await readFile(at("direct"), "utf8"), "one ");
    await writeFile(join(store, "direct"), "one two ");
    await writeFile(at("direct"), "three", { flag: "a" });
    assert.equal(await readFile(at("direct"), "utf8"), "one two three");
    await writeFile(join(store, "direct too"), "one ");
    const shared = await open(at("direct too"), "a");
    await shared.write("two ");
    await writeFile(join(store, "direct too"), "theirs");
    await shared.close();
    assert.equal(await readFile(at("direct too"), "utf8"), "theirstwo ");
    await writeFile(join(store, "direct large"), Buffer.alloc(2 * MiB, "old"));
    assert.equal((await stat(at("direct large"))).size, 2 * MiB);
    const theirs = Buffer.alloc(3 * MiB, "theirs");
    await writeFile(join(store, "direct large"), theirs);
    assert.ok(theirs.equals(await readFile(at("direct large"))));
    for (const name of ["direct", "direct too", "direct large"]) await rm(at(name));
  });

  test("a program that has a file open does not undo what others write meanwhile", async () => {
    const path = at("shared");
    const seen = async () => Buffer.from(await files.readFile("/data/shared")).toString();
    const others = (text: string) => files.writeFile("/data/shared", text, { isOverwrite: true });
    const stale = { errno: -constants.errno.ESTALE };
    await writeFile(path, "one ");
    const log = await open(path, "a");
    await log.write("two ");
    await log.sync();
    await others("one two theirs ");
    await log.write("three ");
    await log.close();
    assert.equal(await seen(), "one two theirs three ");
    await writeFile(path, "more", { flag: "a" });
    assert.equal(await seen(), "one two theirs three more");
    const part = await open(path, "r+");
    await part.write("O");
    await part.sync();
    const { revision } = await files.getStatus("/data/shared");
    await part.read(Buffer.alloc(3), 0, 3, 0);
    await part.sync();
    assert.equal(
      (await files.getStatus("/data/shared")).revision,
      revision,
      "reading changes nothing",
    );
    await part.write("NE");
    await others("theirs");
    await assert.rejects(part.close(), stale);
    assert.equal(await seen(), "theirs");
    const whole = await open(path, "w");
    await whole.write("anew");
    await others("theirs again");
    await whole.close();
    assert.equal(await seen(), "anew", "of two whole versions, the one that is closed last stays");
  });

  test("what is appended stays while others list the directory, or rename the file", async () => {
    await mkdir(at("logs"));
    for (let number = 0; number < 40; number++) await files.writeFile(`/data/logs/${number}`, "x");
    let isOver = false;
    const listings = (async () => {
      while (!isOver) await run("ls", ["-l", at("logs")]);
    })();
    const lines = Array.from({ length: 60 }, (_, number) => `line ${number}\n`);
    for (const line of lines) await writeFile(at("logs", "new"), line, { flag: "a" });
    isOver = true;
    await listings;
    assert.equal(Buffer.from(await files.readFile("/data/logs/new")).toString(), lines.join(""));
    const log = await open(at("logs", "new"), "a");
    let [name, turns] = ["new", 0];
    const renames = (async () => {
      for (; turns < 20; turns++) {
        await rename(at("logs", name), at("logs", `new.${turns}`));
        name = `new.${turns}`;
      }
    })();
    let more = "";
    while (turns < 20) {
      await log.write("more\n");
      await log.sync();
      more += "more\n";
    }
    await renames;
    await log.close();
    const whole = Buffer.from(await files.readFile(`/data/logs/${name}`)).toString();
    assert.equal(whole, lines.join("") + more);
    const left = (await readdir(at("logs"))).filter((one) => one.startsWith("new"));
    assert.deepEqual(left, [name]);
  });

  test("random writes, cuts and reads give what a file in memory gives", async () => {
    await randomOperations(at("random"), { seed: 1, count: 400, lengthBytesMax: 3 * MiB });
  });

  test("removed and replaced files stay readable for who has them open", async () => {
    const content = Buffer.alloc(3 * MiB, "old");
    for (const name of ["removed", "replaced"]) await writeFile(at(name), content);
    const [removed, replaced] = [await open(at("removed")), await open(at("replaced"))];
    await unlink(at("removed"));
    await writeFile(at("next"), "new");
    await rename(at("next"), at("replaced"));
    assert.equal(await readFile(at("replaced"), "utf8"), "new");
    await assert.rejects(access(at("removed")), code("ENOENT"));
    for (const file of [removed, replaced]) {
      assert.ok(content.equals(await file.readFile()));
      await file.close();
    }
    await mkdir(at("closed"));
    await writeFile(at("closed", "next"), "next");
    await chmod(at("replaced"), 0o666);
    await chmod(folder, 0o777);
    const kept = await open(at("replaced"));
    const nobody = { uid: 65534, gid: 65534, cwd: "/" };
    await assert.rejects(run("mv", ["-f", at("closed", "next"), at("replaced")], nobody));
    await kept.close();
    assert.equal(await readFile(at("replaced"), "utf8"), "new");
    const temporary = await open(at("temporary"), "w+");
    await unlink(at("temporary"));
    await temporary.write("kept");
    assert.equal((await temporary.read(Buffer.alloc(4), 0, 4, 0)).buffer.toString(), "kept");
    await temporary.close();
    assert.equal(await files.exists("/data/temporary"), false);
  });

  test("a file that is renamed over stays readable, and never leaves its name", async () => {
    const kept = async () => {
      const names: string[] = [];
      for await (const { name } of files.listStatus("/data")) names.push(name);
      return names.filter((name) => name.startsWith("."));
    };
    for (const size of [10, 3 * MiB]) {
      const content = Buffer.alloc(size, "old");
      await writeFile(at("config"), content);
      const [reader, writer] = [await open(at("config")), await open(at("config"), "r+")];
      if (size === 10) await writer.close();
      await writeFile(at("config.new"), "new");
      await rename(at("config.new"), at("config"));
      assert.deepEqual(await kept(), [], "the old file was not moved");
      assert.equal(Buffer.from(await files.readFile("/data/config")).toString(), "new");
      assert.ok(content.equals(await reader.readFile()));
      assert.ok(content.equals(await readFile(`/proc/self/fd/${reader.fd}`)));
      assert.deepEqual([(await reader.stat()).size, (await reader.stat()).nlink], [size, 0]);
      if (size > 10) {
        await writer.write("O", 0);
        assert.equal((await reader.read(Buffer.alloc(3), 0, 3, 0)).buffer.toString(), "Old");
        await writer.close();
      }
      await reader.close();
      assert.equal(await readFile(at("config"), "utf8"), "new");
    }
  });

  test("a file made anew is another one than that which others have renamed or removed", async () => {
    const text = async (name: string) =>
      Buffer.from(await files.readFile(`/data/${name}`)).toString();
    const first = await open(at("app.log"), "a");
    await first.write("first");
    await files.rename("/data/app.log", "/data/app.log.1");
    const second = await open(at("app.log"), "a");
    await second.write("second");
    await first.close();
    await second.write(" and more");
    await second.close();
    assert.deepEqual(
      [await text("app.log"), await text("app.log.1")],
      ["second and more", "first"],
    );
    const gone = await open(at("gone"), "w");
    await gone.write("this is removed");
    await files.delete("/data/gone");
    await writeFile(at("gone"), "new");
    await gone.close().catch(() => undefined); // nothing leads to its file
    assert.equal(await text("gone"), "new");
  });

  test("a rename takes its file from the directory that has the name now", async () => {
    await files.writeFile("/data/current/f", "rotated");
    await stat(at("current"));
    await files.rename("/data/current", "/data/previous");
    await files.writeFile("/data/current/f", "new");
    await rename(at("current/f"), at("previous/g"));
    assert.equal(await readFile(at("previous/g"), "utf8"), "new");
    assert.equal(await readFile(at("previous/f"), "utf8"), "rotated");
    await files.rename("/data/previous", "/data/oldest");
    await rename(at("oldest/f"), at("oldest/h"));
    await rename(at("oldest/h"), at("oldest/i"));
    await link(at("oldest/i"), at("oldest/j"));
    assert.deepEqual(await readdir(at("oldest")), ["g", "i", "j"]);
    for (const name of ["current", "oldest"]) await rm(at(name), { recursive: true });
  });

  test("readers of a removed file see what its last writer has written", async () => {
    for (const former of [null, "older bytes"]) {
      if (former !== null) await writeFile(at("t"), former);
      const writer = await open(at("t"), former === null ? "w" : "r+");
      const reader = await open(at("t"));
      await unlink(at("t"));
      await writer.write("hello, reader");
      await writer.close();
      assert.equal(await reader.readFile("utf8"), "hello, reader");
      await reader.close();
    }
    const left = (await readdir(at())).filter((name) => name === "t");
    assert.deepEqual(left, []);
  });

  test("a file that others rename while it is made gets all bytes under its new name", async () => {
    const content = Buffer.alloc(2 * MiB, "all");
    const [small, large] = await Promise.all([open(at("few~"), "w"), open(at("many~"), "w")]);
    await large.write(content);
    for (const name of ["few", "many"]) await files.rename(`/data/${name}~`, `/data/${name}`);
    await small.write("all");
    await large.write(content);
    for (const file of [small, large]) await file.close();
    assert.equal(Buffer.from(await files.readFile("/data/few")).toString(), "all");
    const whole = Buffer.concat([content, content]);
    assert.ok(whole.equals(Buffer.from(await files.readFile("/data/many"))));
    await mkdir(at("before"));
    const inside = await open(at("before", "f"), "w");
    await inside.write(content);
    await files.rename("/data/before", "/data/after");
    await inside.write("A", 0);
    await inside.close();
    const moved = Buffer.from(await files.readFile("/data/after/f"));
    assert.ok(moved.equals(Buffer.concat([Buffer.from("A"), content.subarray(1)])));
  });

  test("a user goes on with an open file that its mode or directory would refuse", async () => {
    await mkdir(at("theirs"));
    await chmod(at("theirs"), 0o777);
    const script = `exec 3>f; chmod 200 f; head -c 2000000 /dev/zero >&3; chmod 555 .
      printf b | dd of=f bs=1 seek=3 conv=notrunc status=none; exec 3>&-`;
    const nobody = { uid: 65534, gid: 65534, cwd: "/" };
    await run(
      "sh",
      ["-ec", `mkdir ${at("theirs", "own")}; cd ${at("theirs", "own")}; ${script}`],
      nobody,
    );
    const expected = Buffer.alloc(2_000_000);
    expected.write("b", 3);
    assert.ok(expected.equals(Buffer.from(await files.readFile("/data/theirs/own/f"))));
    assert.equal((await files.getStatus("/data/theirs/own/f")).owner, "nobody");
  });

  test("modes and times can be set, and changes of others are seen", async () => {
    await writeFile(at("dated"), "x");
    await chmod(at("dated"), 0o600);
    await utimes(at("dated"), 1_000_000_000, 1_234_567_890.5);
    const { mode, mtimeMs } = await stat(at("dated"));
    assert.deepEqual([mode & 0o777, mtimeMs], [0o600, 1_234_567_890_500]);
    await files.writeFile("/data/dated", "by others", { isOverwrite: true });
    await cluster.until("the new version is seen", async () => {
      return (await readFile(at("dated"), "utf8")) === "by others";
    });
  });

  test("tar and rsync bring a tree back as it was", async () => {
    const tree = join(local, "tree");
    await mkdir(join(tree, "a", "b"), { recursive: true });
    for (let number = 0; number < 40; number++)
      await writeFile(join(tree, number % 2 === 0 ? "a" : "a/b", `f${number}`), `${number}\n`);
    await chmod(join(tree, "a", "f0"), 0o755);
    await symlink("a/f0", join(tree, "link"));
    await run("tar", ["-C", local, "-cf", at("tree.tar"), "tree"]);
    await run("tar", ["-C", folder, "-xf", at("tree.tar")]);
    await run("diff", ["-r", tree, at("tree")]);
    assert.equal((await stat(at("tree", "a", "f0"))).mode & 0o777, 0o755);
    assert.equal(await readFile(at("tree", "link"), "utf8"), "0\n");
    if (!(await hasProgram("rsync"))) return;
    await run("rsync", ["-a", `${tree}/`, at("copy")]);
    const again = await run("rsync", ["-ai", `${tree}/`, at("copy")]);
    assert.equal(again.stdout, "", "nothing differs, times neither");
  });

  test("git and sqlite3 work", async (context) => {
    if (await hasProgram("git")) {
      const source = join(local, "source");
      const git = (...words: readonly string[]) =>
        run("git", ["-c", "user.name=t", "-c", "user.email=t@example.com", ...words]);
      await git("init", "-q", source);
      for (let number = 0; number < 20; number++)
        await writeFile(join(source, `f${number}`), `${number}\n`.repeat(number * 100));
      await git("-C", source, "add", ".");
      await git("-C", source, "commit", "-qm", "first");
      await git("clone", "-q", "--no-local", source, at("clone"));
      await git("-C", at("clone"), "fsck", "--strict");
      assert.equal((await git("-C", at("clone"), "status", "--porcelain")).stdout, "");
    } else context.diagnostic("git is missing");
    if (await hasProgram("sqlite3")) {
      const sql = (text: string) => run("sqlite3", [at("db"), text]);
      await sql("create table t (n integer); insert into t values (1), (2);");
      await sql("begin; update t set n = n + 1; commit; delete from t where n = 2;");
      const { stdout } = await sql("pragma integrity_check; select n from t;");
      assert.equal(stdout, "ok\n3\n");
    } else context.diagnostic("sqlite3 is missing");
  });

  test("open files survive the loss of the leading master", async () => {
    const content = Buffer.alloc(3 * MiB, "before and after");
    await files.writeFile("/data/read", content);
    const reader = await open(at("read"));
    const writer = await open(at("written"), "w");
    await writer.write(content, 0, 2 * MiB);
    const half = Buffer.alloc(MiB);
    await reader.read(half, 0, MiB, 0);
    const leader = await cluster.leader();
    cluster.kill("master", leader, "SIGKILL");
    await writer.write(content, 2 * MiB, MiB);
    await writer.close();
    assert.ok(content.equals(await reader.readFile()));
    await reader.close();
    assert.ok(content.equals(Buffer.from(await files.readFile("/data/written"))));
    await cluster.startProcess("master", leader);
  });

  test("a killed process leaves old versions whole, and unmounting writes all", async () => {
    const { stdout } = await cluster.cli("fuse", "stat");
    const pid = Number(new RegExp(`on ${folder} \\(process (\\d+)\\)`).exec(stdout)?.[1]);
    const content = Buffer.alloc(3 * MiB, "half");
    await writeFile(at("grown"), content);
    const half = await Promise.all([open(at("half"), "w"), open(at("grown"), "w")]);
    for (const file of half) await file.write(Buffer.alloc(2 * MiB));
    process.kill(pid, "SIGKILL");
    await cluster.until("the process has ended", () => !existsSync(`/proc/${pid}`));
    await assert.rejects(readdir(folder), code("ENOTCONN"));
    await Promise.allSettled(half.map((file) => file.close()));
    assert.equal((await files.getStatus("/data/half")).isCompleted, false);
    await mount("-o", "ro");
    assert.ok(content.equals(await readFile(at("grown"))));
    await assert.rejects(writeFile(at("refused"), ""), code("EROFS"));
    assert.equal((await cluster.cli("unmount", folder)).exit, 0);
    await mount("-Dalluxio.fuse.mount.options=ro", "-o", "rw");
    await writeFile(at("half"), "anew");
    assert.equal(Buffer.from(await files.readFile("/data/half")).toString(), "anew");
    const again = await cluster.cli("mount", "/data", folder);
    assert.match(again.stderr, /is mounted on .* already/);
    const file = await open(at("last"), "w");
    await file.write("written");
    const busy = await cluster.cli("unmount", folder);
    assert.match(busy.stderr, /Programs use/);
    await file.close();
    assert.equal((await cluster.cli("unmount", folder)).exit, 0);
    assert.equal(mountAt(folder), null);
    assert.equal(Buffer.from(await files.readFile("/data/last")).toString(), "written");
  });
});
