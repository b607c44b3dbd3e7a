/**
 * Alluxio 2.9.4's own processes beside a real cluster: its S3 proxy, FUSE and the job service,
 * unmodified.
 * @module
 */

import assert from "node:assert/strict";
import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { ServiceType, ServiceVersionClientService } from "../../src/network/proto/gen/version.ts";
import { openChannel } from "../../src/network/rpc/channel.ts";
import { fetchJars, isRunnable } from "../interop/java_client.ts";
import { JAVA_17 } from "../jdk.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { freePorts } from "../services/ports.ts";

const missing = [JAVA_17, "mvn"].find((command) => !isRunnable(command, "-version"));
const why =
  missing === undefined ? false : `ALLUXIO'S PROCESSES NOT TESTED: there is no ${missing}`;
if (why !== false && process.env["ROCKPOOL_REQUIRE_JAVA"] === "1") throw new Error(why);

/** Why FUSE cannot be tested here; false when it can. */
function missingForFuse(): string | false {
  if (!existsSync("/dev/fuse")) return "FUSE NOT TESTED: there is no /dev/fuse";
  const libraries = execFileSync("sh", ["-c", "/sbin/ldconfig -p"], { encoding: "utf8" });
  return libraries.includes("libfuse.so.2") ? false : "FUSE NOT TESTED: there is no libfuse2";
}

/** The least that S3 takes for a part that is not the last. */
const PART_BYTES = 5 * 1024 * 1024;

const LOG4J = `log4j.rootLogger=WARN,A
log4j.appender.A=org.apache.log4j.ConsoleAppender
log4j.appender.A.target=System.err
log4j.appender.A.layout=org.apache.log4j.PatternLayout
log4j.appender.A.layout.ConversionPattern=%d{HH:mm:ss} %p %c{1}: %m%n
`;

const freePort = async () => (await freePorts(1))[0] ?? 0;

function answers(port: number): Promise<boolean> {
  return new Promise((tell) => {
    const socket = connect(port, "127.0.0.1", () => {
      socket.destroy();
      tell(true);
    });
    socket.once("error", () => tell(false));
  });
}

async function servesJobWorkers(port: number): Promise<boolean> {
  const channel = openChannel({ host: "localhost", port, auth: { kind: "none" } });
  const serviceType = ServiceType.JOB_MASTER_WORKER_SERVICE;
  try {
    const { getServiceVersion } = ServiceVersionClientService.methods;
    await channel.unary(getServiceVersion, { serviceType }, { deadlineMs: 2000 });
    return true;
  } catch {
    return false;
  } finally {
    channel.close();
  }
}

describe("Alluxio's own processes", { skip: why }, () => {
  const running: ChildProcess[] = [];
  let cluster: LocalCluster;
  let folder: string;
  let jars: string;

  before(async () => {
    jars = fetchJars(resolve("test/alluxio/pom.xml"), "alluxio-processes");
    folder = await mkdtemp(join(tmpdir(), "rockpool-alluxio-"));
    await mkdir(join(folder, "conf"));
    await writeFile(join(folder, "conf/log4j.properties"), LOG4J);
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  });
  after(async () => {
    const ended = running.map((child) => (child.exitCode === null ? once(child, "exit") : null));
    for (const child of running) child.kill();
    await Promise.all(ended);
    await cluster?.stop();
    if (folder !== undefined) await rm(folder, { recursive: true, force: true });
  });

  function words(main: string, properties: Readonly<Record<string, string | number>>): string[] {
    const [address = ""] = cluster.masters;
    const all = {
      "alluxio.home": folder,
      "alluxio.conf.dir": join(folder, "conf"),
      "alluxio.logger.type": "Console",
      "alluxio.master.hostname": "localhost",
      "alluxio.master.rpc.port": address.split(":")[1] ?? "",
      "alluxio.master.rpc.addresses": address,
      "alluxio.security.login.username": cluster.user,
      ...properties,
    };
    const flags = ["-Xmx300m", "-XX:+UseSerialGC", "--add-opens=java.base/java.nio=ALL-UNNAMED"];
    const definitions = Object.entries(all).map(([name, value]) => `-D${name}=${value}`);
    return [...flags, ...definitions, "-cp", `${folder}/conf:${jars}/*`, main];
  }

  /** Starts a process, and waits until something holds that shows that it serves. */
  async function start(command: readonly string[], isUp: () => Promise<boolean> | boolean) {
    const child = spawn(JAVA_17, command, { stdio: ["ignore", "ignore", "inherit"] });
    running.push(child);
    while (!(await isUp())) {
      assert.equal(child.exitCode, null, "the process ended");
      await delay(200);
    }
  }

  test("the S3 proxy writes, reads, tags, joins parts and removes", async () => {
    const port = await freePort();
    const proxy = words("alluxio.proxy.AlluxioProxy", { "alluxio.proxy.web.port": port });
    await start(proxy, () => answers(port));
    const call = async (
      method: string,
      path: string,
      body: string | Buffer<ArrayBuffer> | null = null,
    ) => {
      const response = await fetch(`http://127.0.0.1:${port}/api/v1/s3/${path}`, {
        method,
        body,
        headers: {
          authorization: `AWS4-HMAC-SHA256 Credential=${cluster.user}/1/r/s3/aws4_request, SignedHeaders=host, Signature=0`,
          "content-type": "application/xml",
        },
      });
      const text = await response.text();
      assert.ok(response.ok, `${method} ${path}: ${response.status} ${text}`);
      return text;
    };
    await call("PUT", "bucket");
    await call("PUT", "bucket/d/f", "one");
    assert.equal(await call("GET", "bucket/d/f"), "one");
    assert.match(await call("GET", "bucket?prefix=d"), /<Key>d\/f<\/Key>/);
    const tags = "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>";
    await call("PUT", "bucket/d/f?tagging", tags);
    assert.match(await call("GET", "bucket/d/f?tagging"), /<Value>v<\/Value>/);
    await call("DELETE", "bucket/d/f?tagging");
    assert.doesNotMatch(await call("GET", "bucket/d/f?tagging"), /<Key>/);
    const begun = await call("POST", "bucket/parts?uploads");
    const id = /<UploadId>(.*)<\/UploadId>/.exec(begun)?.[1] ?? "";
    const parts = ["a", "b", "c"].map((letter) => Buffer.alloc(PART_BYTES, letter));
    for (const [at, part] of parts.entries())
      await call("PUT", `bucket/parts?partNumber=${at + 1}&uploadId=${id}`, part);
    const list = parts.map((_, at) => `<Part><PartNumber>${at + 1}</PartNumber></Part>`).join("");
    const whole = `<CompleteMultipartUpload>${list}</CompleteMultipartUpload>`;
    assert.match(await call("POST", `bucket/parts?uploadId=${id}`, whole), /<ETag>/);
    assert.ok((await call("GET", "bucket/parts")) === Buffer.concat(parts).toString());
    await call("DELETE", "bucket/d/f");
    assert.doesNotMatch(await call("GET", "bucket?prefix=d"), /<Key>d\/f<\/Key>/);
    await cluster.until("the masters know the proxy", async () => {
      const { stdout } = await cluster.cli("fsadmin", "report", "proxy");
      return /\bACTIVE\b/.test(stdout);
    });
  });

  test("FUSE writes, lists, renames, reads and removes", {
    skip: missingForFuse(),
  }, async () => {
    const mount = join(folder, "mount");
    await mkdir(mount);
    const fuse = [...words("alluxio.fuse.AlluxioFuse", {}), "-m", mount, "-a", "/"];
    const isMounted = async () => (await readFile("/proc/mounts", "utf8")).includes(mount);
    await start(fuse, isMounted);
    try {
      const bytes = randomBytes(PART_BYTES);
      await mkdir(join(mount, "by-fuse"));
      await writeFile(join(mount, "by-fuse/f"), bytes);
      await rename(join(mount, "by-fuse/f"), join(mount, "by-fuse/g"));
      assert.deepEqual(await readdir(join(mount, "by-fuse")), ["g"]);
      assert.ok(bytes.equals(await readFile(join(mount, "by-fuse/g"))));
      const out = join(folder, "by-fuse");
      const copied = await cluster.cli("fs", "copyToLocal", "/by-fuse/g", out);
      assert.equal(copied.exit, 0, copied.stderr);
      assert.ok(bytes.equals(await readFile(out)));
      await rm(join(mount, "by-fuse"), { recursive: true });
      assert.notEqual((await cluster.cli("fs", "ls", "/by-fuse")).exit, 0);
    } finally {
      execFileSync("umount", [mount]);
    }
  });

  test("the job service copies a folder, and replaces files only when it may", async () => {
    const names = ["master.rpc", "master.web", "master.embedded.journal"];
    names.push("worker.rpc", "worker.data", "worker.web");
    const ports: Record<string, number> = {};
    for (const name of names) ports[`alluxio.job.${name}.port`] = await freePort();
    const properties = {
      ...ports,
      "alluxio.job.master.hostname": "localhost",
      "alluxio.worker.hostname": "localhost",
      "alluxio.master.journal.type": "UFS",
      "alluxio.master.journal.folder": join(folder, "job-journal"),
    };
    const portOf = (name: string) => ports[`alluxio.job.${name}.port`] ?? 0;
    // Its RPC port opens first without services, and a job worker that comes then ends.
    await start(words("alluxio.master.AlluxioJobMaster", properties), () =>
      servesJobWorkers(portOf("master.rpc")),
    );
    await start(words("alluxio.worker.AlluxioJobWorker", properties), () =>
      answers(portOf("worker.rpc")),
    );
    const bytes = randomBytes(PART_BYTES);
    const [source, copy] = [join(folder, "source"), join(folder, "copy")];
    await writeFile(source, bytes);
    const put = await cluster.cli("fs", "copyFromLocal", source, "/from/f");
    assert.equal(put.exit, 0, put.stderr);
    const kept = join(folder, "kept");
    await writeFile(kept, "kept");
    assert.equal((await cluster.cli("fs", "copyFromLocal", source, "/from/g")).exit, 0);
    assert.equal((await cluster.cli("fs", "copyFromLocal", kept, "/to/g")).exit, 0);
    const shell = words("alluxio.cli.fs.FileSystemShell", properties);
    const run = promisify(execFile);
    const command = ["distributedCp", "--overwrite", "false", "/from", "/to"];
    const said = await run(JAVA_17, [...shell, ...command], { cwd: folder });
    assert.equal(String((await cluster.cli("fs", "cat", "/to/g")).stdout), "kept");
    const got = await cluster.cli("fs", "copyToLocal", "/to/f", copy);
    assert.equal(got.exit, 0, said.stdout + got.stderr);
    assert.ok(bytes.equals(await readFile(copy)));
    await writeFile(kept, "");
    assert.equal((await cluster.cli("fs", "copyFromLocal", kept, "/from/empty")).exit, 0);
    assert.equal((await cluster.cli("fs", "copyFromLocal", source, "/to/empty")).exit, 0);
    const again = await run(JAVA_17, [...shell, "distributedCp", "/from", "/to"], { cwd: folder });
    assert.match(again.stdout, /failed file count is 0/);
    for (const [name, wanted] of Object.entries({ f: bytes, g: bytes, empty: Buffer.alloc(0) })) {
      const stored = join(cluster.dir, "underFSStorage/to", name);
      await cluster.until(`${name} is persisted`, () =>
        readFile(stored).then(
          (found) => wanted.equals(found),
          () => false,
        ),
      );
      assert.equal((await cluster.cli("fs", "copyToLocal", `/to/${name}`, copy)).exit, 0);
      assert.ok(wanted.equals(await readFile(copy)), name);
    }
  });
});
