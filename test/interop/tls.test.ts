/**
 * The unmodified Alluxio 2.9.4 client over TLS, with the class in hadoop/ that reads the
 * certificates, and logs it in.
 * @module
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { TestCertificates } from "../../src/network/tls/certificate_fixture.ts";
import { FOR_JAVA_17 } from "../jdk.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { HadoopShell, javaToolchain } from "./java_client.ts";

const java = javaToolchain();
const SOURCE = "hadoop/src/main/java/rockpool/tls/PemSslContextProvider.java";

describe("the Java client over TLS", { skip: java.kind === "missing" }, () => {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-interop-"));
  const classes = join(folder, "classes");
  let made: TestCertificates;
  let cluster: LocalCluster;

  before(async () => {
    assert.ok(java.kind === "ready");
    const javac = [
      "-nowarn",
      "-d",
      classes,
      "-sourcepath",
      "hadoop/src/main/java",
      "-cp",
      java.classpath,
      SOURCE,
    ];
    execFileSync("javac", [...FOR_JAVA_17, ...javac], { stdio: "inherit" });
    made = await TestCertificates.make();
    const own = made.folder(await made.issue());
    cluster = await LocalCluster.start({
      masters: 1,
      workers: 1,
      definitions: [
        "alluxio.network.tls.enabled=true",
        "rockpool.data.threads=2",
        "alluxio.security.authentication.type=CUSTOM",
        `rockpool.security.dir=${own}`,
      ],
    });
  });
  after(async () => {
    await cluster?.stop();
    made?.remove();
    rmSync(folder, { recursive: true });
  });

  test("Hadoop's shell writes and reads as the user of an exported login", async () => {
    assert.ok(java.kind === "ready");
    const login = join(folder, "login");
    assert.equal((await cluster.cli("login", "ann", "--export", login)).exit, 0);
    assert.equal((await cluster.cli("fs", "chmod", "777", "/")).exit, 0);
    const local = join(folder, "bytes");
    const bytes = Buffer.alloc(3_000_000, "some bytes ");
    writeFileSync(local, bytes);
    const uri = `alluxio://${cluster.masters[0]}/file`;
    const options = [
      "alluxio.network.tls.enabled=true",
      "alluxio.network.tls.ssl.context.provider.classname=rockpool.tls.PemSslContextProvider",
      `rockpool.security.dir=${login}`,
    ];
    const before = process.env["JAVA_TOOL_OPTIONS"];
    process.env["JAVA_TOOL_OPTIONS"] = options.map((option) => `-D${option}`).join(" ");
    const shell = new HadoopShell(`${classes}:${java.classpath}`);
    if (before === undefined) delete process.env["JAVA_TOOL_OPTIONS"];
    else process.env["JAVA_TOOL_OPTIONS"] = before;
    try {
      await shell.configure({});
      const put = await shell.fs("-put", local, uri);
      assert.equal(put.exit, 0, put.stderr);
      const read = await shell.fs("-cat", uri);
      assert.equal(read.exit, 0, read.stderr);
      assert.ok(read.stdout.equals(bytes));
      assert.equal((await cluster.cli("fs", "stat", "-f", "%u", "/file")).stdout.trim(), "ann");
    } finally {
      await shell.close();
    }
  });
});
