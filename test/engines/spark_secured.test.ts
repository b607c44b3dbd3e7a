/**
 * One short Spark job on a cluster that requires TLS and logins. Driver and executor use the
 * unmodified Alluxio 2.9.4 client, and have the login of a user but no key of a host.
 * @module
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { LocalCluster } from "../process/local_cluster.ts";
import { clientJar, type Jobs, OPEN_MODULES } from "./engine.ts";
import { assertPairs, canRunSpark, startSpark } from "./spark.ts";

function settings(login: string): Readonly<Record<string, string>> {
  const options = (folder: string) =>
    [
      ...OPEN_MODULES,
      "-XX:TieredStopAtLevel=1", // the job is too short for the optimising compiler
      "-Dalluxio.network.tls.enabled=true",
      "-Dalluxio.network.tls.ssl.context.provider.classname=rockpool.tls.PemSslContextProvider",
      `-Drockpool.security.dir=${folder}`,
    ].join(" ");
  return {
    "spark.master": "local-cluster[1,1,640]",
    "spark.executor.memory": "640m",
    "spark.driver.extraClassPath": clientJar(),
    "spark.executor.extraClassPath": clientJar(),
    "spark.driver.extraJavaOptions": options(login),
    // Spark ships the login to the working directory of each executor.
    "spark.files": `${login}/ca.pem,${login}/rockpool-login`,
    "spark.executor.extraJavaOptions": options("."),
    "spark.hadoop.fs.alluxio.impl": "alluxio.hadoop.FileSystem",
    "spark.sql.shuffle.partitions": "1",
    "spark.ui.enabled": "false",
    "spark.ui.showConsoleProgress": "false",
    "spark.log.level": "ERROR",
  };
}

describe("Spark on a secured cluster", { skip: !canRunSpark() }, () => {
  let cluster: LocalCluster;
  let spark: Jobs;

  async function command(...words: readonly string[]): Promise<string> {
    const { exit, stdout, stderr } = await cluster.cli(...words);
    assert.equal(exit, 0, stdout + stderr);
    return stdout;
  }

  const writeAndRead = (path: string) =>
    spark.run("formats", {
      base: `alluxio://${cluster.masters[0]}${path}`,
      rows: 1000,
      names: ["parquet"],
    });

  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    await command("local", "secure", "--dir", cluster.dir);
    for (const user of ["ann", "bob"]) {
      await command("fs", "mkdir", `/${user}`);
      await command("fs", "chown", user, `/${user}`);
      await command("fs", "chmod", "700", `/${user}`);
    }
    const login = join(cluster.dir, "ann-login");
    await command("login", "ann", "--export", login);
    spark = startSpark(settings(login), cluster.dir);
  });

  after(async () => {
    await spark?.close();
    await cluster?.stop();
  });

  test("a job writes and reads as the user of its login", async () => {
    assertPairs(await writeAndRead("/ann"));
    assert.match(await command("fs", "ls", "-R", "/ann"), /^\S+ +ann .*part-.*\.parquet$/m);
  });

  test("it has the permissions of that user only", async () => {
    await assert.rejects(writeAndRead("/bob"), /Permission denied: user=ann/);
  });
});
