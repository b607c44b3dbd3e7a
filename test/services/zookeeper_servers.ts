/**
 * Real ZooKeeper servers on this machine: a single one, or an ensemble. Maven downloads the jars
 * once.
 * @module
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fetchJars, javaToolchain } from "../interop/java_client.ts";
import { signalChild, type TestSignal } from "../process/signals.ts";
import { freePorts } from "./ports.ts";

const JAVA = resolve("test/services/java");
const START_WITHIN_MS = 60_000;
const START_TRIES = 3;

type Member = {
  readonly number: number;
  readonly dir: string;
  readonly port: number;
  child: ChildProcess | null;
};

const isRunning = (child: ChildProcess | null) =>
  child !== null && child.exitCode === null && child.signalCode === null;

/** The answer to one of ZooKeeper's four-letter commands; "" when there is none. */
function ask(port: number, word: string): Promise<string> {
  return new Promise((answered) => {
    let text = "";
    const socket = connect({ host: "127.0.0.1", port, timeout: 500 }, () => socket.write(word));
    socket.on("data", (chunk) => {
      text += chunk.toString("utf8");
    });
    socket.on("timeout", () => socket.destroy());
    socket.on("error", () => {}); // "close" follows, with the answer so far
    socket.on("close", () => answered(text));
  });
}

export class ZooKeeperServers {
  readonly #jars: string;
  readonly #dir: string;
  readonly #members: readonly Member[];

  private constructor(jars: string, dir: string, members: readonly Member[]) {
    this.#jars = jars;
    this.#dir = dir;
    this.#members = members;
  }

  /** Why ZooKeeper cannot run here; null when it can. */
  static missing(): string | null {
    const java = javaToolchain();
    return java.kind === "missing" ? java.why : null;
  }

  static async start(count: number, bindHost = "127.0.0.1"): Promise<ZooKeeperServers> {
    for (let tries = 1; ; tries++)
      try {
        return await ZooKeeperServers.#startOnce(count, bindHost);
      } catch (error) {
        // A server needs seconds to open its ports, in which another test may take one.
        if (!String(error).includes("BindException") || tries === START_TRIES) throw error;
      }
  }

  static async #startOnce(count: number, bindHost: string): Promise<ZooKeeperServers> {
    const jars = fetchJars(join(JAVA, "zookeeper.pom.xml"), "zookeeper");
    const dir = mkdtempSync(join(tmpdir(), "zookeeper-"));
    const ports = await freePorts(count * 3);
    const members = Array.from(
      { length: count },
      (_, at): Member => ({
        number: at + 1,
        dir: join(dir, String(at + 1)),
        port: ports[at] ?? 0,
        child: null,
      }),
    );
    const ensemble = members.map(
      ({ number }, at) =>
        `server.${number}=127.0.0.1:${ports[count + at]}:${ports[2 * count + at]}`,
    );
    for (const member of members) writeFiles(member, bindHost, count > 1 ? ensemble : []);
    const servers = new ZooKeeperServers(jars, dir, members);
    for (const { number } of members) servers.#spawn(number);
    try {
      await Promise.all(members.map(({ number }) => servers.untilServing(number)));
    } catch (error) {
      await servers.stop();
      throw error;
    }
    return servers;
  }

  /** The connect string for clients. */
  get connectString(): string {
    return this.#members.map(({ port }) => `127.0.0.1:${port}`).join(",");
  }

  connectWithout(number: number): string {
    return this.#members
      .filter((member) => member.number !== number)
      .map(({ port }) => `127.0.0.1:${port}`)
      .join(",");
  }

  get numbers(): readonly number[] {
    return this.#members.map(({ number }) => number);
  }

  /** Number of the server with this address. */
  numberOf(address: string): number {
    const member = this.#members.find(({ port }) => address === `127.0.0.1:${port}`);
    if (member === undefined) throw new Error(`No server has the address ${address}`);
    return member.number;
  }

  signal(number: number, signal: TestSignal): void {
    signalChild(this.#member(number).child, signal);
  }

  /** Restarts a killed server with the data on its disk. */
  async restart(number: number): Promise<void> {
    this.#spawn(number);
    await this.untilServing(number);
  }

  async untilServing(number: number): Promise<void> {
    const { port, dir, child } = this.#member(number);
    const deadlineMs = performance.now() + START_WITHIN_MS;
    while (!(await ask(port, "srvr")).includes("Mode:")) {
      if (!isRunning(child) || performance.now() > deadlineMs)
        throw new Error(
          `ZooKeeper ${number} does not serve: ${readFileSync(join(dir, "log"), "utf8")}`,
        );
      await delay(20);
    }
  }

  /** Waits until one server leads and all others follow. Only then may another one fail. */
  async untilAllServe(): Promise<void> {
    const deadlineMs = performance.now() + START_WITHIN_MS;
    for (;;) {
      const answers = await Promise.all(this.#members.map(({ port }) => ask(port, "mntr")));
      const followers = answers
        .map((answer) => /^zk_synced_followers\t(\d+)/m.exec(answer)?.[1])
        .filter((count) => count !== undefined);
      const isWhole =
        this.#members.length === 1
          ? (answers[0] ?? "").includes("standalone")
          : followers.length === 1 && Number(followers[0]) === this.#members.length - 1;
      if (isWhole) return;
      if (performance.now() > deadlineMs)
        throw new Error(`The ZooKeeper ensemble is not whole: ${answers.join("\n\n")}`);
      await delay(20);
    }
  }

  async stop(): Promise<void> {
    for (const { child } of this.#members) {
      if (child === null || !isRunning(child)) continue;
      const ended = once(child, "exit");
      child.kill("SIGKILL");
      await ended;
    }
    rmSync(this.#dir, { recursive: true, force: true });
  }

  #member(number: number): Member {
    const member = this.#members[number - 1];
    if (member === undefined) throw new Error(`There is no ZooKeeper ${number}`);
    return member;
  }

  #spawn(number: number): void {
    const member = this.#member(number);
    const log = openSync(join(member.dir, "log"), "a");
    const flags = [
      "-Xmx128m",
      "-XX:+UseSerialGC",
      "-XX:TieredStopAtLevel=1",
      "-Dzookeeper.admin.enableServer=false",
      // The servers repeat their votes after at most one second, instead of one minute, because
      // votes can get lost on a busy machine.
      "-Dzookeeper.fastleader.maxNotificationInterval=1000",
    ];
    const logging = `-Dlogback.configurationFile=${join(JAVA, "logback.xml")}`;
    const main = "org.apache.zookeeper.server.quorum.QuorumPeerMain";
    member.child = spawn(
      "java",
      [...flags, logging, "-cp", `${this.#jars}/*`, main, join(member.dir, "zoo.cfg")],
      { stdio: ["ignore", log, log] },
    );
    closeSync(log);
  }
}

function writeFiles(
  { number, dir, port }: Member,
  bindHost: string,
  ensemble: readonly string[],
): void {
  mkdirSync(join(dir, "data"), { recursive: true });
  writeFileSync(join(dir, "data", "myid"), `${number}\n`);
  const lines = [
    "tickTime=200",
    "initLimit=50",
    "syncLimit=5",
    "minSessionTimeout=500",
    "maxSessionTimeout=60000",
    "maxClientCnxns=0",
    "admin.enableServer=false",
    "4lw.commands.whitelist=*",
    // For speed. These tests do not need ZooKeeper to survive power cuts.
    "forceSync=no",
    "preAllocSize=1024",
    `dataDir=${join(dir, "data")}`,
    `clientPort=${port}`,
    `clientPortAddress=${bindHost}`,
    ...ensemble,
  ];
  writeFileSync(join(dir, "zoo.cfg"), `${lines.join("\n")}\n`);
}
