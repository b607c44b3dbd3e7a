/**
 * A real Alluxio 2.9.4 cluster on this host, from Maven: three masters with the embedded journal,
 * and workers. It uses the default settings and the JVM flags of production. Benches compare
 * Rockpool with it.
 * @module
 */

import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { ignoring } from "../../src/base/common/errors.ts";
import { BlockMasterClientService } from "../../src/network/proto/gen/block_master.ts";
import { openChannel, type RpcChannel } from "../../src/network/rpc/channel.ts";
import { fetchJars } from "../../test/interop/java_client.ts";
import { JAVA_17 } from "../../test/jdk.ts";

const MASTERS = [0, 1, 2] as const;
const OPENS = ["java.lang", "java.util", "sun.nio.ch", "java.nio"].map(
  (name) => `--add-opens=java.base/${name}=ALL-UNNAMED`,
);

function accepts(port: number): Promise<boolean> {
  return new Promise((done) => {
    const socket = connect(port, "127.0.0.1");
    socket.once("connect", () => {
      socket.destroy();
      done(true);
    });
    socket.once("error", () => done(false));
  });
}

async function whenListening(port: number, process: ChildProcess): Promise<void> {
  while (!(await accepts(port))) {
    if (process.exitCode !== null) throw new Error(`Alluxio ended before port ${port} opened`);
    await delay(100);
  }
}

export class AlluxioCluster {
  readonly #folder: string;
  readonly #classpath: string;
  readonly #flags: readonly string[];
  readonly #basePort: number;
  readonly #masters: ChildProcess[] = [];
  readonly #workers: ChildProcess[] = [];

  /**
   * @param basePort first port; the cluster uses 40 ports
   * @param more settings for all processes, and a folder of jars for the end of the class path
   */
  constructor(
    folder: string,
    basePort: number,
    more: { settings?: Record<string, string>; jars?: string } = {},
  ) {
    this.#folder = folder;
    this.#basePort = basePort;
    const jars = fetchJars(resolve("bench/anchors/pom.xml"), "alluxio-servers");
    const conf = join(folder, "conf");
    for (const name of ["conf", "ufs"]) mkdirSync(join(folder, name), { recursive: true });
    writeFileSync(join(conf, "log4j.properties"), "log4j.rootLogger=OFF\n");
    this.#classpath = `${conf}:${jars}/*${more.jars === undefined ? "" : `:${more.jars}/*`}`;
    const journal = MASTERS.map((i) => `localhost:${basePort + 20 + i}`).join(",");
    const settings = {
      "alluxio.home": folder,
      "alluxio.work.dir": folder,
      "alluxio.conf.dir": conf,
      "alluxio.master.hostname": "localhost",
      "alluxio.master.journal.type": "EMBEDDED",
      "alluxio.master.embedded.journal.addresses": journal,
      "alluxio.master.rpc.addresses": this.addresses(),
      "alluxio.master.mount.table.root.ufs": join(folder, "ufs"),
      "alluxio.security.login.username": "root",
      "alluxio.master.update.check.enabled": "false",
      ...more.settings,
    };
    this.#flags = [
      ...Object.entries(settings).map(([key, value]) => `-D${key}=${value}`),
      ...OPENS,
    ];
  }

  addresses(): string {
    return MASTERS.map((i) => `localhost:${this.#basePort + i * 2}`).join(",");
  }

  #masterFlags(i: number): string[] {
    return [
      ...this.#flags,
      `-Dalluxio.master.rpc.port=${this.#basePort + i * 2}`,
      `-Dalluxio.master.web.port=${this.#basePort + i * 2 + 1}`,
      `-Dalluxio.master.embedded.journal.port=${this.#basePort + 20 + i}`,
      `-Dalluxio.master.journal.folder=${join(this.#folder, `journal${i}`)}`,
      `-Dalluxio.master.metastore.dir=${join(this.#folder, `metastore${i}`)}`,
      `-Dalluxio.logs.dir=${join(this.#folder, `logs${i}`)}`,
    ];
  }

  #spawn(flags: readonly string[], mainClass: string): ChildProcess {
    return spawn(JAVA_17, [...flags, "-cp", this.#classpath, mainClass], { stdio: "ignore" });
  }

  startMaster(i: number): void {
    this.#masters[i] = this.#spawn(
      ["-Xmx1500m", ...this.#masterFlags(i)],
      "alluxio.master.AlluxioMaster",
    );
  }

  async start(workerCount = 1): Promise<void> {
    for (const i of MASTERS) {
      const format = [
        ...this.#masterFlags(i),
        "-cp",
        this.#classpath,
        "alluxio.cli.Format",
        "master",
      ];
      execFileSync(JAVA_17, format, { stdio: "ignore" });
    }
    for (const i of MASTERS) this.startMaster(i);
    for (const [i, master] of this.#masters.entries())
      await whenListening(this.#basePort + i * 2, master);
    await Promise.all(Array.from({ length: workerCount }, (_, i) => this.#startWorker(i)));
  }

  async #startWorker(i: number): Promise<void> {
    const workerPort = this.#basePort + 30 + 2 * i;
    const folder = join(this.#folder, `worker${i}`);
    mkdirSync(folder, { recursive: true });
    const worker = this.#spawn(
      [
        "-Xmx1g",
        "-XX:MaxDirectMemorySize=2g",
        ...this.#flags,
        "-Dalluxio.worker.hostname=localhost",
        `-Dalluxio.worker.rpc.port=${workerPort}`,
        `-Dalluxio.worker.web.port=${workerPort + 1}`,
        "-Dalluxio.worker.ramdisk.size=4GB",
        "-Dalluxio.worker.tieredstore.level0.alias=SSD",
        `-Dalluxio.worker.tieredstore.level0.dirs.path=${folder}`,
      ],
      "alluxio.worker.AlluxioWorker",
    );
    this.#workers[i] = worker;
    await whenListening(workerPort, worker);
  }

  /** Waits until the leader knows all workers. @returns its number */
  async untilServing(): Promise<number> {
    const { GetWorkerInfoList } = BlockMasterClientService.methods;
    // Rockpool's client does not work with Alluxio's masters. Their standbys refuse this call.
    const channels = this.#masters.map((_, i) =>
      openChannel({
        host: "127.0.0.1",
        port: this.#basePort + i * 2,
        auth: { kind: "simple", user: "root" },
      }),
    );
    const ask = (channel: RpcChannel) =>
      channel.unary(GetWorkerInfoList, {}, { deadlineMs: 2000 }).catch(ignoring());
    try {
      for (const endMs = performance.now() + 300_000; performance.now() < endMs; await delay(200)) {
        const answers = await Promise.all(channels.map(ask));
        const leader = answers.findIndex(
          (answer) => answer !== null && answer.workerInfos.length >= this.#workers.length,
        );
        if (leader >= 0) return leader;
      }
      throw new Error("No master of Alluxio knows all workers");
    } finally {
      for (const channel of channels) channel.close();
    }
  }

  signal(kind: "master" | "worker", i: number, signal: NodeJS.Signals): void {
    (kind === "master" ? this.#masters : this.#workers)[i]?.kill(signal);
  }

  /** Starts the masters that have ended, and waits until all listen. */
  async revive(): Promise<void> {
    for (const [i, { exitCode, signalCode }] of this.#masters.entries())
      if (exitCode !== null || signalCode !== null) this.startMaster(i);
    for (const [i, master] of this.#masters.entries())
      await whenListening(this.#basePort + i * 2, master);
  }

  /** Process ids of the masters and workers. */
  pids(): readonly number[] {
    return [...this.#masters, ...this.#workers].flatMap((process) => process?.pid ?? []);
  }

  stop(): void {
    for (const process of [...this.#masters, ...this.#workers]) process?.kill("SIGKILL");
  }
}
