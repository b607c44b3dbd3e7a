/**
 * This build takes over a mount of a release, from the state that the release's process has saved.
 * @module
 */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { describe, test } from "node:test";
import { promisify } from "node:util";
import { useMount } from "./mounted_cluster.ts";
import { buildRelease, hasRelease } from "./released_build.ts";
import { reasonNotToMount } from "./this_host.ts";

const RELEASES = ["1cb65bf", "28799a2", "a99835b"];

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

for (const release of RELEASES)
  describe(`a mount of ${release}`, { skip: reasonNotToMount() || !hasRelease(release) }, () =>
    takeOverFrom(release),
  );

function takeOverFrom(release: string): void {
  const mounted = useMount();
  const { at, text } = mounted;
  const logs = () => `-Dalluxio.logs.dir=${join(mounted.cluster.dir, "mount-logs")}`;

  async function remountWithRelease(): Promise<void> {
    assert.equal((await mounted.unmount(0)).exit, 0);
    await promisify(execFile)(process.execPath, [
      ...[buildRelease(release), "mount", "-o", "recover", logs()],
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

  test("refuses to take over while it could lose an open file", async () => {
    const goBack = () =>
      promisify(execFile)(process.execPath, [
        buildRelease(release),
        "fuse",
        "restart",
        logs(),
        at("."),
      ]);
    const file = await mounted.open(at("/rewritten"), "w");
    await file.write(Buffer.alloc(2 * 1024 * 1024));
    await assert.rejects(goBack(), /this version can read/);
    await file.close();
    const log = await mounted.open(at("/new"), "r+");
    await log.write("kept");
    await goBack();
    assert.equal(await runsThisBuild(), false);
    await log.close();
    assert.equal(await text("/new"), "keptre after");
  });
}
