/**
 * This build takes over a mount of the last release, from the state that its process has saved.
 * @module
 */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { describe, test } from "node:test";
import { promisify } from "node:util";
import { useMount } from "./mounted_cluster.ts";
import { buildRelease, hasRelease, LAST_RELEASE } from "./released_build.ts";
import { reasonNotToMount } from "./this_host.ts";

const MIB = 1024 * 1024;

/** Holds a lock and begins two files. When its input ends, it appends a removed file to both. */
const PROGRAM = `
use autodie;
chdir(shift);
open(my $gone, "<", "gone"); unlink("gone");
open(my $locked, "<", "locked"); flock($locked, 2);
my @drafts = map { open(my $file, ">", $_); syswrite($file, "before "); $file } qw(new rewritten);
syswrite(STDOUT, "ready"); <STDIN>;
my $rest = <$gone>;
for my $file (@drafts) { syswrite($file, $rest); close($file) }`;

const skip = reasonNotToMount() || !hasRelease(LAST_RELEASE);

describe(`a mount of ${LAST_RELEASE}`, { skip }, () => {
  const mounted = useMount();
  const { at, text } = mounted;
  const logs = () => `-Dalluxio.logs.dir=${join(mounted.cluster.dir, "mount-logs")}`;

  async function remountWithRelease(): Promise<void> {
    assert.equal((await mounted.unmount(0)).exit, 0);
    await promisify(execFile)(process.execPath, [
      ...[buildRelease(LAST_RELEASE), "mount", "-o", "recover", logs()],
      `-Dalluxio.master.rpc.addresses=${mounted.cluster.masters.join()}`,
      `-Drockpool.mount.spool.path=${join(mounted.cluster.dir, "spool")}`,
      ...["/", at(".")],
    ]);
  }

  const runsThisBuild = async () =>
    readFileSync(`/proc/${await mounted.pid(0)}/cmdline`, "utf8").includes(resolve("dist"));

  test("keeps its drafts, removed files and locks through `fuse restart`", async (t) => {
    const { files, cluster } = mounted;
    for (const [name, content] of Object.entries({ gone: "after", locked: "", rewritten: "old" }))
      await files.writeFile(`/${name}`, content);
    await remountWithRelease();
    const program = spawn("perl", ["-e", PROGRAM, at(".")], { stdio: ["pipe", "pipe", "inherit"] });
    const ended = once(program, "exit");
    t.after(() => program.kill("SIGKILL"));
    await Promise.race([once(program.stdout, "data"), ended]);

    assert.equal(await runsThisBuild(), false);
    const { exit, stderr } = await cluster.cli("fuse", "restart", logs(), at("."));
    assert.equal(exit, 0, stderr);
    assert.equal(await runsThisBuild(), true);

    assert.equal(await text("/rewritten"), "old");
    const session = await files.sessions.open();
    assert.equal(await files.sessions.tryLock(session, await files.getStatus("/locked")), false);
    await session.close();
    program.stdin.end();
    assert.deepEqual(await ended, [0, null]);
    for (const path of ["/new", "/rewritten"]) assert.equal(await text(path), "before after");
  });

  test("takes the mount back, and hands it over again, with a large file open", async () => {
    const file = await mounted.open(at("/rewritten"), "w");
    const expected = randomBytes(6 * MIB);
    const write = (from: number, to: number) => file.write(expected, from, to - from, from);
    const overwrite = (from: number) => {
      expected.fill(7, from, from + 100);
      return write(from, from + 100);
    };
    const restartWith = (cli: string) =>
      promisify(execFile)(process.execPath, [cli, "fuse", "restart", logs(), at(".")]);
    await write(0, 3 * MIB);
    await overwrite(10);
    await restartWith(buildRelease(LAST_RELEASE));
    assert.equal(await runsThisBuild(), false);
    await write(3 * MIB, 5 * MIB);
    await restartWith(resolve("dist/cli.cjs"));
    assert.equal(await runsThisBuild(), true);
    await write(5 * MIB, 6 * MIB);
    await overwrite(MIB);
    assert.equal(await text("/rewritten"), "before after");
    await file.close();
    assert.ok(expected.equals(await mounted.files.readFile("/rewritten")));
  });

  test("hands over a large file that it has streamed", async () => {
    await remountWithRelease();
    const expected = randomBytes(4 * MIB);
    const file = await mounted.open(at("/streamed"), "w");
    await file.write(expected.subarray(0, 3 * MIB));
    const { exit, stderr } = await mounted.cluster.cli("fuse", "restart", logs(), at("."));
    assert.equal(exit, 0, stderr);
    await file.write(expected.subarray(3 * MIB));
    await file.close();
    assert.ok(expected.equals(await mounted.files.readFile("/streamed")));
  });
});
