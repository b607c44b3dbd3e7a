/**
 * Programs that get signals while they wait for a worker or a master.
 * @module
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { constants } from "node:os";
import { describe, type TestContext, test } from "node:test";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

/** Writes a file, and says how its close has ended. Perl has one thread, which gets all signals. */
const WRITER = `use POSIX; $| = 1; $SIG{$_} = sub {} for qw(INT USR1);
  my $file = POSIX::open($ARGV[0], O_WRONLY | O_CREAT, 0644); POSIX::write($file, "new", 3);
  print "closing "; print defined POSIX::close($file) ? "done" : "errno " . ($! + 0);`;

/** Changes a file, syncs it when its input ends, and closes it whatever has come of that. */
const SYNCER = `use POSIX; use IO::Handle; $| = 1; $SIG{USR1} = sub {};
  open(F, "+<", $ARGV[0]); syswrite(F, "new"); print "syncing "; <STDIN>; F->sync;
  print "closing "; print close(F) ? "done" : "errno " . ($! + 0);`;

/** Lists a directory when its input ends, and says whether it got the file. */
const LISTER = `$| = 1; $SIG{$_} = sub {} for qw(INT USR1); opendir(D, $ARGV[0]);
  print "opened "; <STDIN>; print "listing "; my @names = readdir(D); print grep(/f/, @names) ? "all" : "none";`;

describe("a call that waits", { skip: reasonNotToMount() }, () => {
  const mounted = useMount();

  function startWriter(t: TestContext, path: string, script = WRITER) {
    const child = spawn("perl", ["-e", script, mounted.at(path)]);
    t.after(() => child.kill("SIGKILL"));
    const writer = { child, said: "" };
    child.stdout.on("data", (text) => {
      writer.said += text;
    });
    return writer;
  }

  test("a close goes on after a harmless signal, and fails after Ctrl-C", async (t) => {
    const { cluster } = mounted;
    cluster.kill("worker", 1, "SIGSTOP");
    t.after(() => cluster.kill("worker", 1, "SIGCONT"));
    const [patient, ended] = [startWriter(t, "/patient"), startWriter(t, "/ended")];
    await cluster.until("both close", () => patient.said !== "" && ended.said !== "");
    await cluster.until("Ctrl-C has ended one", () => {
      patient.child.kill("SIGUSR1");
      ended.child.kill("SIGINT");
      return ended.said !== "closing ";
    });
    assert.equal(ended.said, "closing errno 5");
    cluster.kill("worker", 1, "SIGCONT");
    await cluster.until("the other has closed", () => patient.said !== "closing ");
    assert.equal(patient.said, "closing done");
    assert.equal(await mounted.text("/patient"), "new");
  });

  test("a close that Ctrl-C has ended leaves what another mount writes later", async (t) => {
    const { cluster, files } = mounted;
    await files.writeFile("/shared", "old");
    await files.writeFile("/version", "theirs");
    cluster.kill("worker", 1, "SIGSTOP");
    t.after(() => cluster.kill("worker", 1, "SIGCONT"));
    const writer = startWriter(t, "/shared", WRITER.replace("O_CREAT", "O_TRUNC"));
    await cluster.until("it closes", () => writer.said !== "");
    await cluster.until("Ctrl-C has ended it", () => {
      writer.child.kill("SIGINT");
      return writer.said !== "closing ";
    });
    await files.rename("/version", "/shared", { isOverwrite: true });
    cluster.kill("worker", 1, "SIGCONT");
    await cluster.until("the mount has given up", () => /writeLost.*shared/.test(mounted.log()));
    assert.equal(await mounted.text("/shared"), "theirs");
  });

  test("a listing goes on after a harmless signal, and ends after Ctrl-C", async (t) => {
    const { cluster, files } = mounted;
    for (const path of ["/whole/f", "/cut/f"]) await files.writeFile(path, "");
    const both = [startWriter(t, "/whole", LISTER), startWriter(t, "/cut", LISTER)] as const;
    const [patient, ended] = both;
    await cluster.until("both have opened", () => both.every(({ said }) => said !== ""));
    cluster.kill("master", 1, "SIGSTOP");
    t.after(() => cluster.kill("master", 1, "SIGCONT"));
    for (const { child } of both) child.stdin.end();
    const isListing = ({ said }: typeof ended) => said === "opened listing ";
    await cluster.until("both list", () => both.every(isListing));
    await cluster.until("Ctrl-C has ended one", () => {
      patient.child.kill("SIGUSR1");
      ended.child.kill("SIGINT");
      return !isListing(ended);
    });
    cluster.kill("master", 1, "SIGCONT");
    await cluster.until("the other has listed", () => !isListing(patient));
    assert.deepEqual([patient.said, ended.said], ["opened listing all", "opened listing none"]);
  });

  test("a close reports the failure of a sync that a signal has ended", async (t) => {
    const { cluster, files } = mounted;
    for (const path of ["/synced", "/theirs"]) await files.writeFile(path, "old");
    const writer = startWriter(t, "/synced", SYNCER);
    await cluster.until("it has written", () => writer.said !== "");
    cluster.kill("worker", 1, "SIGSTOP");
    t.after(() => cluster.kill("worker", 1, "SIGCONT"));
    writer.child.stdin.end();
    await cluster.until("the sync has ended", () => {
      writer.child.kill("SIGUSR1");
      return writer.said !== "syncing ";
    });
    await files.rename("/theirs", "/synced", { isOverwrite: true });
    cluster.kill("worker", 1, "SIGCONT");
    await cluster.until("it has closed", () => writer.said !== "syncing closing ");
    assert.equal(writer.said, `syncing closing errno ${constants.errno.ESTALE}`);
  });
});
