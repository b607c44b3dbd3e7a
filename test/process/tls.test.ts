/**
 * TLS with real processes: a running cluster changes over without a gap; afterwards every port
 * speaks TLS, plain clients and strangers are refused with the reason, and certificates are
 * replaced while everything runs.
 * @module
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFileSync, cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { connect } from "node:tls";
import { WebSocket } from "ws";
import { replaceFile } from "../../src/base/world/replace_file.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { SUBPROTOCOL } from "../../src/front_ends/edge/frame.ts";
import { FileSystemMasterWorkerService } from "../../src/network/proto/gen/file_system_master.ts";
import { openChannel } from "../../src/network/rpc/channel.ts";
import { askWeb } from "../../src/network/tls/ask_web.ts";
import { TestCertificates } from "../../src/network/tls/certificate_fixture.ts";
import { tlsOptions } from "../../src/network/tls/dial.ts";
import { clientConfDir, nodeConfDir } from "../../src/tools/local/cluster_files.ts";
import { LocalCluster } from "./local_cluster.ts";
import { OwnWriter } from "./own_writer.ts";
import { S3Proxy } from "./s3_proxy.ts";

const BOTH = "rockpool.security.plain.accepted=true\n";
const LIMITS = { timeoutMs: 10_000, bytesMax: 1_000_000 };

/** As on several hosts, where the account of a connection does not make a member. */
const BY_NAME = [
  "rockpool.security.local.accounts.enabled=false",
  "rockpool.security.trusted.hosts=127.0.0.1,::1",
];

describe("TLS", () => {
  let cluster: LocalCluster;
  /** Only the CA, as clients have it. */
  let tls = "";

  before(async () => {
    cluster = await LocalCluster.start({ masters: 3, workers: 1, definitions: BY_NAME });
    tls = join(cluster.dir, "ca");
  });
  after(async () => {
    await cluster?.stop();
  });

  /** Makes certificates as an administrator does, for this host as the only one. */
  async function issue(word: "init" | "renew"): Promise<string> {
    const { exit, stdout, stderr } = await cluster.cli("security", word);
    assert.equal(exit, 0, stdout + stderr);
    assert.match(stdout, /certificate for .*localhost/);
    return join(clientConfDir(cluster.dir), "security");
  }

  const confDirs = () => [
    clientConfDir(cluster.dir),
    ...cluster.processes.nodes.map((node) => nodeConfDir(cluster.dir, node)),
  ];
  const siteFiles = () => confDirs().map((folder) => join(folder, "alluxio-site.properties"));

  async function local(...words: readonly string[]): Promise<void> {
    const { exit, stdout, stderr } = await cluster.cli("local", ...words, "--dir", cluster.dir);
    assert.equal(exit, 0, stdout + stderr);
  }

  test("a running cluster changes over while clients write", async () => {
    const folder = await issue("init");
    mkdirSync(tls);
    cpSync(join(folder, "ca.pem"), join(tls, "ca.pem"));
    for (const confDir of confDirs())
      if (confDir !== clientConfDir(cluster.dir))
        cpSync(folder, join(confDir, "security"), { recursive: true });
    // The ports take TLS at once, without a restart.
    const files = await FileSystem.connect({ masters: cluster.masters, tls });
    await files.writeFile("/first", "over TLS");
    const writer = await OwnWriter.start(cluster, "/encrypted", tls);
    const plain = await OwnWriter.start(cluster, "/plain");
    await Promise.all([writer.ready, plain.ready]);
    for (const path of siteFiles())
      appendFileSync(path, `alluxio.network.tls.enabled=true\n${BOTH}`);
    await local("restart", "masters", "--rolling");
    await local("stop", "worker", "1");
    await cluster.startProcess("worker", 1);
    await cluster.untilHealthy();
    await Promise.all([plain.stop(), writer.stop()]);
    for (const path of siteFiles())
      writeFileSync(path, readFileSync(path, "utf8").replace(BOTH, ""));
    // As gapless, and not tested twice: all at once takes less time.
    await local("stop");
    await cluster.startAll();
    assert.deepEqual([...writer.failures, ...plain.failures], []);
    assert.ok(writer.acknowledged.length > plain.acknowledged.length / 10);
    assert.equal(Buffer.from(await files.readFile("/first")).toString(), "over TLS");
    await files.close();
  });

  test("commands work, and plain clients are told what to do", async () => {
    for (const words of [
      ["fs", "ls", "/"],
      ["fsadmin", "report"],
      ["fsadmin", "journal", "quorum", "info", "-domain", "MASTER"],
    ]) {
      const { exit, stdout, stderr } = await cluster.cli(...words);
      assert.equal(exit, 0, `${words.join(" ")}: ${stdout}${stderr}`);
    }
    const plain = await cluster.cli("fs", "-Dalluxio.network.tls.enabled=false", "ls", "/");
    assert.notEqual(plain.exit, 0);
    assert.match(plain.stdout + plain.stderr, /set alluxio.network.tls.enabled=true/);
  });

  test("web ports serve https://, and http:// only for health checks", async () => {
    for (const { host, port } of cluster.processes.nodes.map(({ webPort }) => ({
      host: "localhost",
      port: webPort,
    }))) {
      const ask = (path: string, folder: string | undefined) =>
        askWeb({ host, port, path, tls: folder, ...LIMITS });
      assert.equal((await ask("/metrics/prometheus/", tls)).status, 200);
      assert.equal((await ask("/healthz", undefined)).status, 200);
      assert.equal((await ask("/metrics/prometheus/", undefined)).status, 307);
    }
  });

  test("S3 and edge clients connect by TLS only", async () => {
    const node = cluster.node("master", await cluster.leader());
    const socket = new WebSocket(`wss://localhost:${node.webPort}/edge`, SUBPROTOCOL, {
      ca: readFileSync(join(tls, "ca.pem")),
    });
    await once(socket, "open");
    socket.terminate();
    const plain = new WebSocket(`ws://localhost:${node.webPort}/edge`, SUBPROTOCOL);
    await assert.rejects(once(plain, "open"), /403/);
    const proxy = await S3Proxy.start(
      cluster,
      "alluxio.network.tls.enabled=true",
      `rockpool.security.dir=${join(clientConfDir(cluster.dir), "security")}`,
    );
    const port = Number(new URL(proxy.endpoint).port);
    const ask = (folder: string | undefined) =>
      askWeb({ host: "localhost", port, path: "/", tls: folder, ...LIMITS });
    const refused = /encrypted connections only/;
    assert.match((await ask(undefined)).text, refused);
    const { text } = await ask(tls);
    assert.match(text, /<Code>AccessDenied/);
    assert.doesNotMatch(text, refused);
    await proxy.stop();
  });

  test("masters take workers and other masters by the cluster's certificates only", async () => {
    const { rpcPort: port } = cluster.node("master", await cluster.leader());
    const others = await TestCertificates.make();
    const stranger = join(cluster.dir, "stranger");
    cpSync(tls, stranger, { recursive: true });
    others.put(stranger, await others.issue());
    others.remove();
    const folders = [tls, stranger];
    for (const folder of folders) {
      const auth = { kind: "simple", user: cluster.user, tls: folder } as const;
      const channel = openChannel({ host: "localhost", port, auth });
      const { GetUfsInfo } = FileSystemMasterWorkerService.methods;
      await assert.rejects(channel.unary(GetUfsInfo, { mountId: 1n }), {
        status: "PERMISSION_DENIED",
      });
      channel.close();
      const { journalPort } = cluster.node("master", 1);
      const socket = connect({ port: journalPort ?? 0, ...tlsOptions(folder, "localhost") });
      socket.on("error", () => {});
      await once(socket, "close");
    }
    await cluster.until("master 1 has logged it", () =>
      cluster.log("master", 1).includes("It has no certificate of this cluster's CA"),
    );
  });

  test("a certificate is replaced while its process runs", async () => {
    const node = cluster.node("master", 2);
    const shown = async () => {
      const socket = connect({ port: node.webPort, ...tlsOptions(tls, "localhost") });
      await once(socket, "secureConnect");
      const serial = socket.getPeerX509Certificate()?.serialNumber;
      socket.destroy();
      return serial;
    };
    const before = await shown();
    const folder = await issue("renew");
    for (const name of ["cert.pem", "key.pem"])
      cpSync(join(folder, name), join(nodeConfDir(cluster.dir, node), "security", name));
    await cluster.until("the new one is shown", async () => (await shown()) !== before);
  });

  /** Does a step of the replacement, as an administrator. */
  async function changeCa(word: "new" | "use" | "drop"): Promise<void> {
    const { exit, stdout, stderr } = await cluster.cli("security", "ca", word);
    assert.equal(exit, 0, stdout + stderr);
  }

  /** Brings files of the administrator to processes, whose folders stand for hosts. */
  function bring(names: readonly string[], nodes = cluster.processes.nodes): void {
    for (const name of names) {
      const text = readFileSync(join(clientConfDir(cluster.dir), "security", name), "utf8");
      for (const node of nodes)
        replaceFile(join(nodeConfDir(cluster.dir, node), "security", name), text, 0o600);
    }
  }

  test("the CA is replaced while clients write, each with connections of its own", async () => {
    const own = join(clientConfDir(cluster.dir), "security");
    const old = join(cluster.dir, "old");
    cpSync(own, old, { recursive: true });
    await changeCa("drop"); // without a new CA, there is nothing to drop
    let isOver = false;
    let written = 0;
    const failures: string[] = [];
    const write = async () => {
      while (!isOver) {
        const files = await FileSystem.connect({ masters: cluster.masters, tls });
        await files
          .writeFile(`/replaced/${written++}`, "bytes", { writeType: "MUST_CACHE" })
          .catch((error: unknown) => failures.push(String(error)));
        await files.close();
      }
    };
    const writing = write();
    await changeCa("new");
    await changeCa("new"); // as after an interruption
    bring(["ca.pem"]);
    replaceFile(join(tls, "ca.pem"), readFileSync(join(own, "ca.pem"), "utf8"), 0o644);
    await changeCa("use");
    const [first, ...others] = cluster.processes.nodes;
    assert.ok(first !== undefined);
    bring(["key.pem", "cert.pem"], [first]);
    // Connects anew to masters with certificates of both.
    await local("stop", "worker", "1");
    await cluster.startProcess("worker", 1);
    await cluster.untilHealthy();
    bring(["key.pem", "cert.pem"], others);
    await changeCa("drop");
    bring(["ca.pem"]);
    replaceFile(join(tls, "ca.pem"), readFileSync(join(own, "ca.pem"), "utf8"), 0o644);
    const before = written;
    await cluster.until("files are written with the new CA alone", () => written > before + 2);
    isOver = true;
    await writing;
    assert.deepEqual(failures, []);
    const { rpcPort: port } = cluster.node("master", await cluster.leader());
    const { GetUfsInfo } = FileSystemMasterWorkerService.methods;
    const statusOf = async (folder: string) => {
      const auth = { kind: "simple", user: cluster.user, tls: folder } as const;
      const channel = openChannel({ host: "localhost", port, auth });
      const asked = channel.unary(GetUfsInfo, { mountId: 1n });
      const answer = await asked.then(
        () => "OK",
        (error: { readonly status: string }) => error.status,
      );
      channel.close();
      return answer;
    };
    assert.equal(await statusOf(own), "OK");
    cpSync(join(own, "ca.pem"), join(old, "ca.pem"));
    // The master looks at its files once a second.
    await cluster.until(
      "the old certificate is worth nothing",
      async () => (await statusOf(old)) === "PERMISSION_DENIED",
    );
  });
});
