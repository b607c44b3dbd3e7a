/**
 * A real Alluxio 2.9.4 with one master and one worker, from Maven, for tests that move metadata
 * between it and Rockpool.
 * @module
 */

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, openSync } from "node:fs";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { fetchJars } from "../interop/java_client.ts";
import { JAVA_17 } from "../jdk.ts";

const run = promisify(execFile);
const LOG4J = `log4j.rootLogger=INFO,A
log4j.appender.A=org.apache.log4j.ConsoleAppender
log4j.appender.A.target=System.err
log4j.appender.A.layout=org.apache.log4j.PatternLayout
log4j.appender.A.layout.ConversionPattern=%d{HH:mm:ss} %p %c{1}: %m%n
`;

export function answers(port: number): Promise<boolean> {
  return new Promise((tell) => {
    const socket = connect(port, "127.0.0.1", () => {
      socket.destroy();
      tell(true);
    });
    socket.once("error", () => tell(false));
  });
}

export type AlluxioServerOptions = {
  /** Holds its configuration, journal, logs and cache. */
  readonly folder: string;
  /** The folder that is mounted as root. */
  readonly rootUfs: string;
  /** A free port for each use. */
  readonly ports: readonly number[];
  readonly user: string;
};

export class AlluxioServer {
  readonly #options: AlluxioServerOptions;
  readonly #jars: string;
  #running: ChildProcess[] = [];

  constructor(options: AlluxioServerOptions) {
    this.#options = options;
    this.#jars = fetchJars(resolve("bench/anchors/pom.xml"), "alluxio-servers");
  }

  get address(): string {
    return `127.0.0.1:${this.#options.ports[0]}`;
  }

  /** The properties that a user would write into its site file. */
  get site(): Readonly<Record<string, string | number>> {
    const { folder, rootUfs, ports } = this.#options;
    const [rpc = 0, web = 0, journal = 0, workerRpc = 0, workerWeb = 0, job = 0] = ports;
    return {
      "alluxio.master.hostname": "127.0.0.1",
      "alluxio.master.rpc.port": rpc,
      "alluxio.master.web.port": web,
      "alluxio.master.embedded.journal.port": journal,
      "alluxio.master.journal.type": "UFS",
      "alluxio.master.journal.folder": join(folder, "journal"),
      "alluxio.master.metastore": "HEAP",
      "alluxio.master.mount.table.root.ufs": rootUfs,
      "alluxio.master.update.check.enabled": "false",
      // Would replace the modes of files with access control lists by those in the store.
      "alluxio.master.journal.sync.root.after.init.from.backup": "false",
      // Files are to be persisted by whoever gets the metadata.
      "alluxio.master.persistence.initial.interval": "1h",
      "alluxio.worker.hostname": "127.0.0.1",
      "alluxio.worker.rpc.port": workerRpc,
      "alluxio.worker.web.port": workerWeb,
      "alluxio.worker.ramdisk.size": "256MB",
      "alluxio.worker.tieredstore.level0.alias": "SSD",
      "alluxio.worker.tieredstore.level0.dirs.path": join(folder, "cache"),
      "alluxio.job.master.hostname": "127.0.0.1",
      "alluxio.job.master.rpc.port": job,
    };
  }

  /** The words of a Java program that talks to this Alluxio, or to masters at another address. */
  words(
    main: string,
    properties: Readonly<Record<string, string | number>> = {},
    jars = this.#jars,
  ): string[] {
    const { folder, user } = this.#options;
    const all = {
      ...this.site,
      "alluxio.home": folder,
      "alluxio.work.dir": folder,
      "alluxio.conf.dir": join(folder, "conf"),
      "alluxio.logs.dir": join(folder, "logs"),
      "alluxio.logger.type": "Console",
      // There is no job master, and while the scheduler looks for it, backups wait.
      "alluxio.master.persistence.scheduler.interval": "1h",
      "alluxio.security.login.username": user,
      ...properties,
    };
    return [
      ...["-Xmx400m", "-XX:MaxDirectMemorySize=400m", "-XX:+UseSerialGC"],
      ...["-XX:TieredStopAtLevel=1", "--add-opens=java.base/java.nio=ALL-UNNAMED"],
      ...Object.entries(all).map(([name, value]) => `-D${name}=${value}`),
      ...["-cp", `${folder}/conf:${jars}/*`, main],
    ];
  }

  /**
   * Starts with an empty journal, and with the blocks that are in the worker's folders.
   * @param backup the backup with which the journal begins
   */
  async start(backup: string | null = null): Promise<void> {
    const { folder, ports, rootUfs } = this.#options;
    const formatted = existsSync(join(folder, "cache")) ? ["master"] : ["master", "worker"];
    await rm(join(folder, "journal"), { recursive: true, force: true });
    for (const name of ["conf", "logs", "journal", "cache"])
      await mkdir(join(folder, name), { recursive: true });
    await mkdir(rootUfs, { recursive: true });
    await writeFile(join(folder, "conf/log4j.properties"), LOG4J);
    await Promise.all(
      formatted.map((kind) => run(JAVA_17, [...this.words("alluxio.cli.Format"), kind])),
    );
    const init = backup === null ? {} : { "alluxio.master.journal.init.from.backup": backup };
    await this.#start("alluxio.master.AlluxioMaster", ports[0] ?? 0, init);
    await this.#start("alluxio.worker.AlluxioWorker", ports[3] ?? 0, {});
  }

  async #start(main: string, port: number, properties: Readonly<Record<string, string>>) {
    const log = openSync(join(this.#options.folder, `${main}.log`), "a");
    const child = spawn(JAVA_17, this.words(main, properties), { stdio: ["ignore", log, log] });
    this.#running.push(child);
    while (!(await answers(port))) {
      if (child.exitCode !== null) throw new Error(`${main} ended:\n${await this.log(main)}`);
      await delay(100);
    }
  }

  async log(main = "alluxio.master.AlluxioMaster"): Promise<string> {
    return readFile(join(this.#options.folder, `${main}.log`), "utf8");
  }

  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    const running = this.#running.splice(0).reverse();
    for (const child of running) {
      if (child.exitCode !== null) continue;
      const ended = once(child, "exit");
      child.kill(signal);
      await ended;
    }
  }
}
