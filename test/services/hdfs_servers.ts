/**
 * A real HDFS on this machine: one name node, or two of which one is active, and one or more data
 * nodes. Maven downloads the jars once.
 * @module
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fetchJars, javaToolchain } from "../interop/java_client.ts";
import { signalChild, type TestSignal } from "../process/signals.ts";
import type { KerberosServer } from "./kerberos_server.ts";
import { freePorts } from "./ports.ts";

const JAVA = resolve("test/services/java");
const START_WITHIN_MS = 120_000;
const ADDRESS = "127.0.0.1";
const NAME_NODE = "org.apache.hadoop.hdfs.server.namenode.NameNode";
const DATA_NODE = "org.apache.hadoop.hdfs.server.datanode.DataNode";
const HA_ADMIN = "org.apache.hadoop.hdfs.tools.DFSHAAdmin";
const FLAGS = [
  "-XX:+UseSerialGC",
  "-XX:TieredStopAtLevel=1",
  "-Xmx256m",
  "-Djava.net.preferIPv4Stack=true",
  "--add-opens=java.base/java.lang=ALL-UNNAMED",
];
const LOG4J = `log4j.rootLogger=WARN,A
log4j.appender.A=org.apache.log4j.ConsoleAppender
log4j.appender.A.layout=org.apache.log4j.PatternLayout
log4j.appender.A.layout.ConversionPattern=%d{ISO8601} %p %c{2}: %m%n
`;

type NameNode = { readonly id: string; readonly rpcPort: number; readonly httpPort: number };
type DataNode = { readonly id: string; readonly ports: readonly number[] };
type Settings = Readonly<Record<string, string | number>>;

function xml(settings: Settings): string {
  const rows = Object.entries(settings).map(
    ([name, value]) => `<property><name>${name}</name><value>${value}</value></property>`,
  );
  return `<configuration>\n${rows.join("\n")}\n</configuration>\n`;
}

export class HdfsServers {
  readonly #jars: string;
  readonly #dir: string;
  readonly #nameNodes: readonly NameNode[];
  readonly #dataNodes: readonly DataNode[];
  readonly #children = new Map<string, ChildProcess>();

  readonly #kdc: KerberosServer | null;

  private constructor(
    jars: string,
    dir: string,
    nameNodes: readonly NameNode[],
    dataNodes: readonly DataNode[],
    kdc: KerberosServer | null,
  ) {
    this.#kdc = kdc;
    this.#jars = jars;
    this.#dir = dir;
    this.#nameNodes = nameNodes;
    this.#dataNodes = dataNodes;
  }

  /** Why HDFS cannot run here; null when it can. */
  static missing(): string | null {
    const java = javaToolchain();
    return java.kind === "missing" ? java.why : null;
  }

  /**
   * @param nameNodes 1 or 2; with 2 the first one is active
   * @param kdc requires logins by Kerberos
   */
  static async start(
    nameNodes: 1 | 2,
    dataNodes = 1,
    kdc: KerberosServer | null = null,
  ): Promise<HdfsServers> {
    const jars = fetchJars(join(JAVA, "hdfs.pom.xml"), "hdfs");
    // There are two bindings of a logging interface, and only one may remain.
    for (const name of readdirSync(jars))
      if (/^(slf4j-log4j12|log4j-1\.2\.17)/.test(name)) rmSync(join(jars, name), { force: true });
    const dir = mkdtempSync(join(tmpdir(), "hdfs-"));
    const ports = await freePorts(nameNodes * 2 + dataNodes * 3);
    const nodes = Array.from({ length: nameNodes }, (_, at) => ({
      id: `nn${at + 1}`,
      rpcPort: ports[at * 2] ?? 0,
      httpPort: ports[at * 2 + 1] ?? 0,
    }));
    const holders = Array.from({ length: dataNodes }, (_, at) => ({
      id: at === 0 ? "dn" : `dn${at + 1}`,
      ports: ports.slice(nameNodes * 2 + at * 3, nameNodes * 2 + at * 3 + 3),
    }));
    const servers = new HdfsServers(jars, dir, nodes, holders, kdc);
    try {
      await servers.#begin();
    } catch (error) {
      await servers.stop();
      throw error;
    }
    return servers;
  }

  /** host:port of the HTTP servers of the name nodes. */
  get httpAddresses(): readonly string[] {
    return this.#nameNodes.map(({ httpPort }) => `${this.#host}:${httpPort}`);
  }

  /** The URI for the under store. */
  get uri(): string {
    return this.#isHa ? "hdfs://ha" : `hdfs://${this.#host}:${this.#nameNodes[0]?.rpcPort}`;
  }

  /** Path of the clients' hdfs-site.xml. */
  get siteFile(): string {
    return join(this.#dir, "conf", "hdfs-site.xml");
  }

  /** Sends a signal to a node. @param name nn1, nn2, dn, dn2 … */
  signal(name: string, signal: TestSignal): void {
    signalChild(this.#children.get(name), signal);
  }

  async restart(name: string): Promise<void> {
    this.#spawn(name, name.startsWith("dn") ? DATA_NODE : NAME_NODE);
    const at = this.#nameNodes.findIndex(({ id }) => id === name);
    if (at === -1) await this.#untilReady();
    else
      await this.#until(
        `${name} answers`,
        async () => (await this.#bean(at, "NameNodeStatus")) !== null,
      );
  }

  /** The files in which the first data node keeps blocks of a length. */
  blockFiles(lengthBytes: number): readonly string[] {
    const folder = join(this.#dir, "data-dn");
    return readdirSync(folder, { recursive: true, encoding: "utf8" })
      .filter((name) => /blk_\d+$/.test(name))
      .map((name) => join(folder, name))
      .filter((path) => statSync(path, { throwIfNoEntry: false })?.size === lengthBytes);
  }

  failOver(from: string, to: string): void {
    this.#tool(HA_ADMIN, "-transitionToStandby", from);
    this.#tool(HA_ADMIN, "-transitionToActive", to);
  }

  /** Gives a name node that is not active another role. */
  makeInto(name: string, role: "Observer" | "Standby"): void {
    this.#tool(HA_ADMIN, `-transitionTo${role}`, name);
  }

  async stop(): Promise<void> {
    for (const child of this.#children.values()) {
      if (child.exitCode !== null || child.signalCode !== null) continue;
      const ended = once(child, "exit");
      child.kill("SIGKILL");
      await ended;
    }
    rmSync(this.#dir, { recursive: true, force: true });
  }

  /** Kerberos knows servers by their names. */
  get #host(): string {
    return this.#kdc === null ? ADDRESS : "localhost";
  }

  get #isHa(): boolean {
    return this.#nameNodes.length > 1;
  }

  async #begin(): Promise<void> {
    for (const name of ["conf", ...[...this.#dataNodes, ...this.#nameNodes].map(({ id }) => id)])
      this.#configure(name);
    this.#java("nn1", [NAME_NODE, "-format", "-force", "-nonInteractive"]);
    // The copy replaces `-bootstrapStandby`, whose JVM would have to trust the certificate.
    if (this.#isHa)
      cpSync(join(this.#dir, "names-nn1"), join(this.#dir, "names-nn2"), { recursive: true });
    this.#spawn("nn1", NAME_NODE);
    if (this.#isHa) {
      await this.#until(
        "nn1 answers",
        async () => (await this.#bean(0, "NameNodeStatus")) !== null,
      );
      this.#spawn("nn2", NAME_NODE);
      await this.#until(
        "nn2 answers",
        async () => (await this.#bean(1, "NameNodeStatus")) !== null,
      );
      this.#tool(HA_ADMIN, "-transitionToActive", "nn1");
    }
    for (const { id } of this.#dataNodes) this.#spawn(id, DATA_NODE);
    await this.#untilReady();
  }

  #untilReady(): Promise<void> {
    return this.#until("a name node is active and knows all data nodes", async () => {
      for (const at of this.#nameNodes.keys()) {
        const status = await this.#bean(at, "NameNodeStatus");
        const system = await this.#bean(at, "FSNamesystemState");
        const isComplete = system?.["NumLiveDataNodes"] === this.#dataNodes.length;
        if (status?.["State"] === "active" && isComplete) return true;
      }
      return false;
    });
  }

  async #bean(at: number, name: string): Promise<Record<string, unknown> | null> {
    const query = `Hadoop:service=NameNode,name=${name}`;
    try {
      const url = `${this.#kdc === null ? "http" : "https"}://${this.httpAddresses[at]}/jmx?qry=${query}`;
      const text =
        this.#kdc?.get(url) ??
        (await (await fetch(url, { signal: AbortSignal.timeout(2000) })).text());
      const answer = JSON.parse(text) as { beans?: Record<string, unknown>[] };
      return answer.beans?.[0] ?? null;
    } catch {
      return null; // not ready yet
    }
  }

  async #until(what: string, holds: () => Promise<boolean>): Promise<void> {
    const deadlineMs = performance.now() + START_WITHIN_MS;
    while (!(await holds())) {
      if (performance.now() > deadlineMs)
        throw new Error(`HDFS: in vain: ${what}\n${this.#logs()}`);
      await delay(50);
    }
  }

  #logs(): string {
    const logs = readdirSync(this.#dir).filter((name) => name.endsWith(".log"));
    return logs.map((name) => readFileSync(join(this.#dir, name), "utf8").slice(-3000)).join("\n");
  }

  get #flags(): readonly string[] {
    return this.#kdc === null
      ? FLAGS
      : [...FLAGS, `-Djava.security.krb5.conf=${this.#kdc.krb5Conf}`];
  }

  #classPath(name: string): string {
    return `${join(this.#dir, name)}:${this.#jars}/*`;
  }

  #java(name: string, words: readonly string[]): void {
    const kdc = this.#kdc;
    const login = kdc === null ? {} : { KRB5PRINCIPAL: kdc.principal, KRB5KEYTAB: kdc.keytab };
    execFileSync("java", [...this.#flags, "-cp", this.#classPath(name), ...words], {
      env: { ...process.env, ...login },
      stdio: "ignore",
    });
  }

  #tool(...words: readonly string[]): void {
    this.#java("conf", words);
  }

  #spawn(name: string, main: string): void {
    const log = openSync(join(this.#dir, `${name}.log`), "a");
    const words = [
      ...this.#flags,
      `-Dhadoop.log.dir=${this.#dir}`,
      "-cp",
      this.#classPath(name),
      main,
    ];
    this.#children.set(name, spawn("java", words, { stdio: ["ignore", log, log] }));
    closeSync(log);
  }

  /** Writes the configuration folder of a node; "conf" is the clients' one. */
  #configure(name: string): void {
    const folder = join(this.#dir, name);
    // The servers need folders for their web pages, which are missing in the jars.
    for (const page of ["hdfs", "datanode", "static", "journal", "secondary"])
      mkdirSync(join(folder, "webapps", page), { recursive: true });
    writeFileSync(join(folder, "log4j.properties"), LOG4J);
    if (this.#kdc !== null)
      writeFileSync(join(folder, "ssl-server.xml"), xml(this.#kdc.sslSettings()));
    writeFileSync(
      join(folder, "core-site.xml"),
      xml({
        "fs.defaultFS": this.uri,
        "hadoop.tmp.dir": join(this.#dir, "tmp"),
        "ipc.client.connect.max.retries": 3,
        ...this.#kdc?.coreSettings(),
      }),
    );
    writeFileSync(
      join(folder, "hdfs-site.xml"),
      xml({ ...this.#common(), ...this.#dataSettings(name), ...this.#nameSettings(name) }),
    );
  }

  #dataSettings(name: string): Settings {
    const node = this.#dataNodes.find(({ id }) => id === name);
    if (node === undefined) return {};
    const [data = 0, http = 0, ipc = 0] = node.ports;
    return {
      "dfs.datanode.address": `${this.#host}:${data}`,
      [`dfs.datanode.${this.#kdc === null ? "http" : "https"}.address`]: `${this.#host}:${http}`,
      "dfs.datanode.ipc.address": `${this.#host}:${ipc}`,
      "dfs.datanode.data.dir": `file://${this.#dir}/data-${name}`,
    };
  }

  #common(): Settings {
    return {
      "dfs.replication": 1,
      "dfs.namenode.safemode.extension": 0,
      "dfs.client.block.write.replace-datanode-on-failure.policy": "NEVER",
      "dfs.datanode.hostname": this.#host,
      "dfs.client.use.datanode.hostname": "true",
      "dfs.datanode.use.datanode.hostname": "true",
      "dfs.heartbeat.interval": 1,
      "dfs.datanode.du.reserved": 0,
      "dfs.namenode.resource.du.reserved": 0,
      "dfs.namenode.datanode.registration.ip-hostname-check": "false",
      ...this.#kdc?.hdfsSettings(),
    };
  }

  #nameSettings(name: string): Settings {
    const [first] = this.#nameNodes;
    if (!this.#isHa)
      return {
        "dfs.namenode.name.dir": `file://${this.#dir}/names-nn1`,
        [`dfs.namenode.${this.#kdc === null ? "http" : "https"}-address`]: `${this.#host}:${first?.httpPort}`,
        "dfs.namenode.rpc-address": `${this.#host}:${first?.rpcPort}`,
      };
    const own = this.#nameNodes.some(({ id }) => id === name);
    return {
      "dfs.nameservices": "ha",
      "dfs.ha.namenodes.ha": this.#nameNodes.map(({ id }) => id).join(","),
      ...Object.fromEntries(
        this.#nameNodes.flatMap(({ id, rpcPort, httpPort }) => [
          [`dfs.namenode.rpc-address.ha.${id}`, `${this.#host}:${rpcPort}`],
          [
            `dfs.namenode.${this.#kdc === null ? "http" : "https"}-address.ha.${id}`,
            `${this.#host}:${httpPort}`,
          ],
        ]),
      ),
      "dfs.namenode.shared.edits.dir": `file://${this.#dir}/shared`,
      "dfs.ha.fencing.methods": "shell(/bin/true)",
      "dfs.ha.tail-edits.period": "1s",
      "dfs.client.failover.proxy.provider.ha":
        "org.apache.hadoop.hdfs.server.namenode.ha.ConfiguredFailoverProxyProvider",
      ...(own
        ? {
            "dfs.ha.namenode.id": name,
            "dfs.namenode.name.dir": `file://${this.#dir}/names-${name}`,
          }
        : {}),
    };
  }
}
