/**
 * From an empty host to a cluster that runs: names of hosts, copies, formats, the first start.
 * @module
 */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  ALL,
  type LaunchedCluster,
  linesOf,
  MASTERS,
  treeHash,
  WORKERS,
} from "./launched_cluster.ts";

export function installsAndStarts(launched: LaunchedCluster): void {
  test("S0-12 a host that lets nobody in without a password is one line, and nothing is done there", async () => {
    launched.writeConf("masters", "m1\nm2\n");
    launched.writeConf("workers", "w1\n");
    launched.writeConf("alluxio-site.properties", launched.site());
    const keys = join(launched.hosts.root, "hosts", "m2", "authorized_keys");
    const kept = readFileSync(keys);
    writeFileSync(keys, "");
    launched.hosts.writeClientConfig("m1", ["m1", "m2", "m3", "w2"]);
    const said = await launched.refused("init", "format", "-y");
    writeFileSync(keys, kept);
    launched.hosts.introduce();
    assert.match(
      said,
      /^w1: \[ FAILED \] not done: its host key is not known here \(.*ssh-keyscan w1/m,
    );
    assert.match(
      said,
      /^m2: \[ FAILED \] not done: it does not let this user in without a password \(.*ssh-copy-id m2/m,
    );
    assert.match(said, /^Failed on 2 of 3 hosts: w1, m2$/m);
    assert.match(said, /^Nothing was formatted on any host\.$/m);
  });

  test("S0-27 S0-28 conf/masters and conf/workers: comments, users, ports; a wrong line is named", async () => {
    launched.writeConf("masters", "# the masters\n m1 \nroot@m2\n\nm3:22   # with its port\nm1\n");
    launched.writeConf("workers", "w1\nw2, w3\n");
    const said = await launched.refused("process", "start", "all");
    assert.match(
      said,
      /^\S*conf\/workers:2: "w2, w3" is no host: one line holds one host \(Write one host a line: /,
    );
    launched.writeConf("workers", "# workers\nw1\nw2\n");
  });

  test("S0-11 S0-16 init copy-dir brings the installation to every host, by rsync or by tar", async () => {
    // On w2 there is no rsync: what is there cannot be run.
    await launched.hosts.run("w2", ["mount", "--bind", "/dev/null", "/usr/bin/rsync"]);
    const result = await launched.run("init", "copy-dir", launched.hosts.installation);
    const lines = linesOf(result);
    assert.deepEqual([...lines.slice(0, 4)].sort(), [
      `m2: copied by rsync: ${launched.hosts.installation}`,
      `m3: copied by rsync: ${launched.hosts.installation}`,
      `w1: copied by rsync: ${launched.hosts.installation}`,
      `w2: copied by tar over ssh: ${launched.hosts.installation}`,
    ]);
    assert.equal(
      lines.at(-1),
      `${launched.hosts.installation} is the same on 5 hosts, this one included`,
    );
    for (const name of ALL)
      assert.equal(
        treeHash(launched.hosts.path(name, "dist"), 1000),
        treeHash(launched.hosts.path("m1", "dist"), 1000),
        `dist of ${name}`,
      );
    // A single file, and 2.9's word for it, from the current folder.
    launched.writeConf("alluxio-site.properties", `${launched.site()}# copied\n`);
    const site = join(launched.hosts.installation, "conf/alluxio-site.properties");
    assert.match((await launched.run("copyDir", site)).stdout, /w2: copied by tar over ssh/);
    for (const name of ALL)
      assert.match(
        readFileSync(launched.hosts.path(name, "conf/alluxio-site.properties"), "utf8"),
        /# copied/,
      );
    // Each host keeps its own key.
    mkdirSync(launched.hosts.path("m1", "conf/security"), { recursive: true });
    launched.writeConf("security/key.pem", "of m1");
    launched.writeConf("security/next-ca.pem", "with the key of a CA");
    launched.writeConf("security/ca.pem", "of all");
    await launched.run("copyDir", join(launched.hosts.installation, "conf"));
    for (const name of ["w1", "w2"] as const) {
      assert.equal(
        readFileSync(launched.hosts.path(name, "conf/security/ca.pem"), "utf8"),
        "of all",
      );
      for (const own of ["key.pem", "next-ca.pem"])
        assert.equal(existsSync(launched.hosts.path(name, `conf/security/${own}`)), false);
    }
    for (const name of ALL)
      rmSync(launched.hosts.path(name, "conf/security"), { recursive: true, force: true });
    // The file behind a link is copied, since the link itself would be broken there.
    launched.writeConf("only-here.txt", "behind a link");
    symlinkSync("only-here.txt", launched.hosts.path("m1", "conf/linked.txt"));
    await launched.run("copyDir", join(launched.hosts.installation, "conf/linked.txt"));
    for (const name of ["w1", "w2"] as const)
      assert.equal(
        readFileSync(launched.hosts.path(name, "conf/linked.txt"), "utf8"),
        "behind a link",
      );
    assert.match(
      await launched.refused("init", "copy-dir", "/no/such/thing"),
      /^\/no\/such\/thing does not exist \(/,
    );
  });

  test("S0-23 a start before the format is refused, and formats nothing", async () => {
    const said = await launched.refused("process", "start", "masters");
    for (const name of MASTERS) assert.match(said, new RegExp(`^${name}: \\[ FAILED \\] `, "m"));
    assert.match(said, /^Failed on 3 of 3 hosts: m1, m2, m3$/m);
    assert.match(said, /init format/);
    for (const name of MASTERS)
      assert.equal(existsSync(launched.hosts.path(name, "data/journal")), false);
    assert.match(
      await launched.refused("process", "start", "-f", "all"),
      /^Option -f: starting never formats/,
    );
    assert.deepEqual(launched.upNow(), []);
  });

  test("S0-29 S0-25 S0-26 init format formats each host's own folders, and no byte of the under store", async () => {
    const before = treeHash(launched.hosts.ufs);
    for (const name of WORKERS) {
      mkdirSync(launched.hosts.path(name, "cache/alluxioworker"), { recursive: true });
      writeFileSync(launched.hosts.path(name, "cache/alluxioworker/1"), "block");
      writeFileSync(launched.hosts.path(name, "cache/mine.txt"), "not a block");
    }
    const result = await launched.run("init", "format");
    assert.equal(linesOf(result).at(-1), "Format successful on master and workers.");
    for (const name of WORKERS)
      assert.match(result.stdout, new RegExp(`^${name}: Format successful on worker\\.$`, "m"));
    for (const name of MASTERS) {
      assert.match(result.stdout, new RegExp(`^${name}: Format successful on master\\.$`, "m"));
      assert.ok(
        readdirSync(launched.hosts.path(name, "data/journal")).length > 0,
        `journal of ${name}`,
      );
    }
    for (const name of WORKERS) {
      assert.equal(
        existsSync(launched.hosts.path(name, "data/journal")),
        false,
        "a worker has no journal",
      );
      assert.deepEqual(readdirSync(launched.hosts.path(name, "cache/alluxioworker")), []);
      assert.equal(
        readFileSync(launched.hosts.path(name, "cache/mine.txt"), "utf8"),
        "not a block",
      );
    }
    assert.equal(treeHash(launched.hosts.ufs), before);
  });

  test("S0-24 at a terminal, init format asks before it deletes metadata; without -y and an answer it does not", async () => {
    const journals = () =>
      MASTERS.map((name) => treeHash(launched.hosts.path(name, "data/journal")));
    const before = journals();
    const command = `${process.execPath} ${launched.hosts.installation}/bin/alluxio init format --skip-worker`;
    const atTerminal = (input: string) =>
      launched.hosts.run("m1", ["script", "-qec", command, "/dev/null"], { input });
    const refusal = await atTerminal("n\n");
    assert.equal(refusal.exit, 255, refusal.stdout);
    assert.match(
      refusal.stdout,
      /m2: The journal in \S+ is not empty: formatting deletes all metadata/,
    );
    assert.match(refusal.stdout, /Go on\? \(y\/N\)/);
    assert.match(refusal.stdout, /Nothing was formatted\./);
    assert.deepEqual(journals(), before);
    // Only what was never formatted: nothing is, so nobody is asked.
    const only = await launched.run("init", "format", "-s", "--skip-worker");
    for (const name of MASTERS)
      assert.match(only.stdout, new RegExp(`^${name}: The journal is formatted already$`, "m"));
    assert.deepEqual(journals(), before);
    assert.match(
      await launched.refused("init", "format", "--skip-master", "--skip-worker"),
      /leave nothing to format/,
    );
    const agreed = await atTerminal("y\n");
    assert.equal(agreed.exit, 0, agreed.stdout);
    assert.notDeepEqual(journals(), before);
  });

  test("S0-30 S0-31 S1-25 process start all starts masters, then workers, on their hosts; a line each", async () => {
    const result = await launched.run("process", "start", "all");
    const lines = linesOf(result);
    assert.equal(lines[0], "Starting masters on 3 hosts");
    assert.deepEqual(
      [...lines.slice(1, 4)].sort(),
      MASTERS.map((name) => `${name}: [ OK ] The master process is in a healthy state`),
    );
    assert.equal(lines[4], "Starting workers on 2 hosts");
    assert.deepEqual(
      [...lines.slice(5, 7)].sort(),
      WORKERS.map((name) => `${name}: [ OK ] The worker process is in a healthy state`),
    );
    assert.equal(lines[7], "5 processes are in service");
    assert.deepEqual(launched.upNow(), [...ALL]);
    for (const name of MASTERS) assert.equal(launched.isUp(name, "worker"), false);
    // The session that started them is over, and they are not.
    assert.deepEqual([...(await launched.liveWorkers())], [...WORKERS]);
  });

  test("S0-13 S0-18 S0-22 default ports, and nothing but the journal addresses leads every host to the masters", async () => {
    const first = await launched.leader();
    assert.ok(MASTERS.some((name) => name === first));
    for (const name of ALL) {
      const { stdout, exit } = await launched.hosts.alluxio(name, "fs", "masterInfo");
      assert.equal(exit, 0, stdout);
      assert.match(stdout, new RegExp(`Current leader master: ${first}/<unresolved>:19998`));
    }
    for (const name of MASTERS)
      for (const port of [19998, 19999, 19200])
        assert.match(
          (await launched.hosts.run(name, ["cat", "/proc/net/tcp", "/proc/net/tcp6"])).stdout,
          new RegExp(`:${port.toString(16).toUpperCase()} \\S+ 0A`),
          `${name} ${port}`,
        );
    for (const name of WORKERS)
      for (const port of [29999, 30000])
        assert.match(
          (await launched.hosts.run(name, ["cat", "/proc/net/tcp", "/proc/net/tcp6"])).stdout,
          new RegExp(`:${port.toString(16).toUpperCase()} \\S+ 0A`),
          `${name} ${port}`,
        );
  });

  test("S0-33 the leader is found by info report from any host", async () => {
    const { stdout } = await launched.hosts.alluxio("w2", "info", "report");
    assert.match(stdout, /^Alluxio cluster summary:/);
    assert.match(stdout, new RegExp(`Master Address: ${await launched.leader()}`));
    assert.match(stdout, /Live Workers: 2/);
  });

  test("S0-35 files are written and read over the hosts", async () => {
    const { stdout } = await launched.hosts.alluxio("w1", "exec", "basicIOTest");
    assert.match(stdout, /Passed the test!/);
    assert.doesNotMatch(stdout, /Failed the test!/);
  });

  test("security init gives each host its own certificate, and their ports take TLS at once", async () => {
    const { hosts } = launched;
    const { stdout } = await launched.run("security", "init");
    for (const name of ALL) {
      assert.match(stdout, new RegExp(`^${name}: certificate for ${name}, `, "m"));
      const folder = hosts.path(name, "conf/security");
      const files = ["ca.pem", "cert.pem", "key.pem", "secrets.key"];
      assert.deepEqual(
        readdirSync(folder).sort(),
        name === "m1" ? ["ca-key.pem", ...files] : files,
        name,
      );
      assert.equal(statSync(join(folder, "key.pem")).mode & 0o777, 0o600);
    }
    // A host without the keys that encrypt credentials gets them from the others.
    const keys = (name: string) => hosts.path(name, "conf/security/secrets.key");
    const both = `${"ab".repeat(32)}\n${readFileSync(keys("m1"), "utf8")}`;
    writeFileSync(keys("m2"), both);
    rmSync(keys("m1"));
    await launched.run("security", "renew");
    for (const name of ALL) assert.equal(readFileSync(keys(name), "utf8"), both, name);
    await launched.run("security", "ca", "new");
    assert.match(await launched.refused("security", "ca", "drop"), /not in use yet/);
    await launched.run("security", "ca", "use");
    await launched.run("security", "ca", "drop");
    const ca = readFileSync(hosts.path("m1", "conf/security/ca.pem"), "utf8");
    assert.equal(ca.match(/BEGIN CERTIFICATE/g)?.length, 1);
    for (const name of ALL) {
      const folder = hosts.path(name, "conf/security");
      assert.equal(readFileSync(join(folder, "ca.pem"), "utf8"), ca, name);
      const own = new X509Certificate(readFileSync(join(folder, "cert.pem")));
      assert.ok(own.verify(new X509Certificate(ca).publicKey), name);
    }
    const tls = "-Dalluxio.network.tls.enabled=true";
    const listed = await hosts.alluxio("w2", "fs", tls, "ls", "/");
    assert.equal(listed.exit, 0, listed.stdout + listed.stderr);
  });

  test("process monitor says of each process whether it is healthy, in both spellings", async () => {
    const said = await launched.run("process", "monitor", "all");
    for (const name of MASTERS)
      assert.match(
        said.stdout,
        new RegExp(
          `^${name}: \\[ OK \\] The master process at ${name} is in a healthy state\\.$`,
          "m",
        ),
      );
    const script = await launched.hosts.run("m1", [
      process.execPath,
      join(launched.hosts.installation, "bin/alluxio-monitor.sh"),
      "workers",
    ]);
    assert.equal(script.exit, 0, script.stdout);
    assert.equal(linesOf(script).at(-1), "2 processes are healthy");
  });

  test("S0-24 init format is refused on every host while a daemon runs on one", async () => {
    const said = await launched.refused("init", "format", "-y");
    assert.match(said, /^m2: \[ FAILED \] The master of this host runs/m);
    assert.match(said, /^Nothing was formatted on any host\.$/m);
    assert.deepEqual(launched.upNow(), [...ALL]);
  });
}
