/**
 * A cluster is stopped, updated, started, and filled from a backup of Alluxio.
 * @module
 */
import assert from "node:assert/strict";
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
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

export function stopsAndStartsAgain(launched: LaunchedCluster): void {
  test("S0-53 S0-52 process stop all ends everything, and S0-56 a start brings all of it back with its metadata", async () => {
    await launched.run("fs", "mkdir", "/stays");
    const { stdout } = await launched.run("process", "stop", "all");
    const lines = linesOf({ stdout });
    assert.equal(lines[0], "Stopping workers on 2 hosts");
    assert.equal(lines[3], "Stopping masters on 3 hosts");
    assert.equal(lines.at(-1), "Successfully killed 5 process(es)");
    assert.deepEqual(launched.upNow(), []);
    assert.match(
      (await launched.run("process", "stop", "all")).stdout,
      /Successfully killed 0 process\(es\)\n$/,
    );
    assert.match(
      (await launched.hosts.alluxio("m1", "process", "monitor", "all")).stdout,
      /^m2: \[ FAILED \] The master process at m2 does not run/m,
    );
    await launched.run("process", "start", "all");
    assert.deepEqual(launched.upNow(), [...ALL]);
    assert.match((await launched.run("fs", "ls", "/")).stdout, /\/stays/);
  });

  test("S0-54 process stop masters and process stop workers each end their own", async () => {
    await launched.run("process", "stop", "workers");
    assert.deepEqual(launched.upNow(), [...MASTERS]);
    await launched.run("process", "stop", "masters");
    assert.deepEqual(launched.upNow(), []);
  });

  test("init copy-dir of the installation leaves each host its journal, metadata and logs", async () => {
    const { hosts } = launched;
    const states = () =>
      MASTERS.flatMap((name) =>
        ["journal", "metastore", "logs"].map((own) => treeHash(hosts.path(name, "data", own))),
      );
    const before = states();
    const { stdout } = await launched.run("init", "copy-dir", hosts.installation);
    assert.deepEqual(states(), before);
    assert.match(
      stdout,
      /^Left out, since each host has its own: data\/journal, data\/metastore, /m,
    );
  });

  test("S0-17 S0-65 an update by stop, edit and start is what runs then", async () => {
    launched.writeConf(
      "alluxio-site.properties",
      `${launched.site()}alluxio.master.worker.timeout=7sec\n`,
    );
    for (const name of MASTERS) rmSync(launched.hosts.path(name, "conf/alluxio-env.sh"));
    await launched.run("init", "copy-dir", join(launched.hosts.installation, "conf"));
    await launched.run("process", "start", "masters");
    assert.match(
      (await launched.run("conf", "get", "--master", "alluxio.master.worker.timeout")).stdout,
      /7sec/,
    );
  });

  test("masters that cannot be started: no worker is started in vain", async () => {
    await launched.run("process", "stop", "masters");
    for (const name of MASTERS)
      writeFileSync(
        launched.hosts.path(name, "conf/alluxio-env.sh"),
        'ALLUXIO_MASTER_JAVA_OPTS="-Dalluxio.master.rpc.port=many"\n',
      );
    // On a master, the command would refuse that value itself.
    const { exit, stdout, stderr } = await launched.hosts.alluxio("w1", "process", "start", "all");
    const said = stdout + stderr;
    assert.equal(exit, 255, said);
    assert.match(said, /^No master is in service: nothing else is started$/m);
    assert.match(said, /^Failed on 3 of 3 hosts: m1, m2, m3$/m);
    assert.match(said, /alluxio\.master\.rpc\.port/);
    assert.deepEqual(launched.upNow(), []);
  });

  test("migrate run fills a new cluster from a backup of Alluxio, and can be repeated", async () => {
    for (const name of MASTERS) {
      rmSync(launched.hosts.path(name, "conf/alluxio-env.sh"));
      rmSync(launched.hosts.path(name, "data/journal"), { recursive: true });
    }
    // Workers keep the blocks of another cluster, and serve none of them.
    for (const name of WORKERS)
      rmSync(launched.hosts.path(name, "cache"), { recursive: true, force: true });
    // The backup's files lie in the store, as they do when an Alluxio moves in.
    const folder = join(launched.hosts.ufs, "plain/deep/er");
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, "several blocks"), "of the store");
    const backup = join(launched.hosts.installation, "alluxio-backup.gz");
    copyFileSync(
      "test/fixtures/alluxio-backup-2.9.gz",
      launched.hosts.path("m1", "alluxio-backup.gz"),
    );
    const listed = await launched.run("migrate", "run", backup);
    assert.match(listed.stdout, /^Nothing was done\. Add -y to do these steps\.$/m);
    assert.equal(existsSync(launched.hosts.path("m2", "data/journal")), false);
    await launched.run("migrate", "run", "-y", backup);
    assert.deepEqual(launched.upNow(), [...ALL]);
    assert.match((await launched.run("fs", "ls", "-R", "/")).stdout, /\/several blocks$/m);
    const { stdout } = await launched.run("fs", "cat", "/plain/deep/er/several blocks");
    assert.equal(stdout, "of the store");
    const pids = () =>
      MASTERS.map((name) => readFileSync(launched.pidFile(name, "master"), "utf8"));
    const before = pids();
    await launched.run("migrate", "run", "-y", backup);
    assert.deepEqual(pids(), before);
    assert.match(
      await launched.refused("migrate", "run", "/none.gz"),
      /^\/none\.gz does not exist \(/,
    );
  });
}
