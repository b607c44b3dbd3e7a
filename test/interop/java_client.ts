/**
 * The real Java clients for tests and benches. Maven downloads them once into .cache/, `javac`
 * compiles our drivers, and one JVM runs many commands.
 * @module
 */

import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { createInterface, type Interface } from "node:readline";
import { FOR_JAVA_17, JAVA_17 } from "../jdk.ts";
import type { Acknowledged } from "../process/gaps.ts";
import { cachedFolder } from "../tool_cache.ts";

const SOURCES = resolve("test/interop/java");
/** Jars to leave out: a second slf4j binding, and native libraries for other systems. */
const UNWANTED = /^(log4j-slf4j-impl|netty-tcnative.*(osx|windows))/;

export type JavaToolchain =
  | { readonly kind: "ready"; readonly classpath: string }
  | { readonly kind: "missing"; readonly why: string };

export function digestOf(files: readonly string[]): string {
  const hash = createHash("sha256");
  for (const file of files) hash.update(readFileSync(file));
  return hash.digest("hex").slice(0, 12);
}

/**
 * Copies the dependencies of a pom to a folder of the cache, once. The folder's name depends on the
 * pom.
 */
export function fetchJars(pom: string, label: string): string {
  return cachedFolder(`interop/${label}-${digestOf([pom])}`, (partial) => {
    const goal = [
      "dependency:copy-dependencies",
      "-DincludeScope=runtime",
      `-DoutputDirectory=${partial}`,
    ];
    execFileSync("mvn", ["-q", "-B", "-f", pom, ...goal], {
      stdio: ["ignore", "inherit", "inherit"],
    });
    for (const jar of readdirSync(partial)) if (UNWANTED.test(jar)) rmSync(join(partial, jar));
  });
}

function compileDrivers(jars: string): string {
  const sources = readdirSync(SOURCES)
    .filter((name) => /^(Interop|ShellServer|Calls|Clients|Writer|Acls|Mounts)\.java$/.test(name))
    .map((name) => join(SOURCES, name));
  return cachedFolder(`interop/classes-${digestOf(sources)}`, (partial) => {
    execFileSync(
      "javac",
      [...FOR_JAVA_17, "-nowarn", "-d", partial, "-cp", `${jars}/*`, ...sources],
      {
        stdio: "inherit",
      },
    );
    const log4j = [
      "log4j.rootLogger=WARN,A",
      "log4j.appender.A=org.apache.log4j.ConsoleAppender",
      "log4j.appender.A.target=System.err",
      "log4j.appender.A.layout=org.apache.log4j.PatternLayout",
      "log4j.appender.A.layout.ConversionPattern=%d{HH:mm:ss} %p %c{1}: %m%n",
    ];
    writeFileSync(join(partial, "log4j.properties"), `${log4j.join("\n")}\n`);
  });
}

export function isRunnable(command: string, versionFlag: string): boolean {
  try {
    execFileSync(command, [versionFlag], { stdio: "ignore" });
    return true;
  } catch {
    return false; // not installed
  }
}

/** Prepares the Java drivers. Returns the reason if there is no JDK or Maven. */
export function javaToolchain(): JavaToolchain {
  for (const [command, flag] of [
    [JAVA_17, "-version"],
    ["javac", "-version"],
    ["mvn", "-version"],
  ] as const)
    if (!isRunnable(command, flag)) return { kind: "missing", why: `${command} is not installed` };
  const jars = fetchJars(join(SOURCES, "pom.xml"), "hadoop-alluxio");
  return { kind: "ready", classpath: `${compileDrivers(jars)}:${jars}/*` };
}

export type JvmOptions = {
  readonly heap: string;
  readonly isLongRunning: boolean;
  /** Flags such as `-Dkey=value`, which beat the settings of a single client. */
  readonly definitions?: readonly string[];
};

export function spawnJava(
  classpath: string,
  args: readonly string[],
  options: JvmOptions,
): ChildProcess {
  const tuning = options.isLongRunning ? [] : ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];
  const flags = [`-Xmx${options.heap}`, ...tuning, "--add-opens=java.base/java.nio=ALL-UNNAMED"];
  flags.push(...(options.definitions ?? []));
  return spawn(JAVA_17, [...flags, "-cp", classpath, "Interop", ...args], {
    stdio: ["pipe", "pipe", "inherit"],
  });
}

export type CommandResult = {
  readonly exit: number;
  readonly stdout: Buffer;
  readonly stderr: string;
};

/** A JVM that answers a line of fields with the exit code and the output of a command. */
export class CommandJvm {
  readonly #jvm: ChildProcess;
  readonly #lines: AsyncIterator<string>;
  readonly #reader: Interface;

  constructor(jvm: ChildProcess) {
    this.#jvm = jvm;
    if (jvm.stdout === null) throw new Error("The JVM has no standard output");
    this.#reader = createInterface({ input: jvm.stdout });
    this.#lines = this.#reader[Symbol.asyncIterator]();
  }

  async ask(fields: readonly string[]): Promise<CommandResult> {
    this.#jvm.stdin?.write(`${fields.join("\t")}\n`);
    const line = await this.#lines.next();
    if (line.done === true) throw new Error(`The JVM ended during ${fields.join(" ")}`);
    const [exit = "", stdout = "", stderr = ""] = line.value.split("\t");
    return {
      exit: Number(exit),
      stdout: Buffer.from(stdout, "base64"),
      stderr: Buffer.from(stderr, "base64").toString(),
    };
  }

  async close(): Promise<void> {
    const ended = new Promise<void>((done) => this.#jvm.once("exit", () => done()));
    this.#jvm.stdin?.end();
    await ended;
    this.#reader.close();
  }
}

/** Hadoop's FsShell in a permanent JVM. Runs one command at a time. */
export class HadoopShell {
  readonly #jvm: CommandJvm;

  constructor(classpath: string, definitions: readonly string[] = []) {
    this.#jvm = new CommandJvm(
      spawnJava(classpath, ["shell"], { heap: "512m", isLongRunning: false, definitions }),
    );
  }

  /** Closes all connections, drops all settings, and uses these Hadoop properties. */
  async configure(settings: Readonly<Record<string, string>>): Promise<void> {
    const pairs = Object.entries(settings).map(([key, value]) => `${key}=${value}`);
    await this.#jvm.ask(["conf", ...pairs]);
  }

  fs(...args: readonly string[]): Promise<CommandResult> {
    return this.#jvm.ask(["fs", ...args]);
  }

  close(): Promise<void> {
    return this.#jvm.close();
  }
}

const PROGRAMS = {
  fs: "alluxio.cli.fs.FileSystemShell",
  fsadmin: "alluxio.cli.fsadmin.FileSystemAdminShell",
  getConf: "alluxio.cli.GetConf",
} as const;

/** Alluxio 2.9.4's own shells, unmodified, in a permanent JVM. Runs one command at a time. */
export class AlluxioShells {
  readonly #jvm: CommandJvm;

  constructor(masters: readonly string[], home: string, definitions: readonly string[] = []) {
    const properties = [
      `-Dalluxio.master.rpc.addresses=${masters.join(",")}`,
      `-Dalluxio.home=${home}`,
      ...["-Dalluxio.logger.type=NONE", "-Djava.security.manager=allow"],
      ...["-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"],
      ...definitions,
    ];
    const jars = fetchJars("bench/anchors/pom.xml", "alluxio-servers");
    const words = ["-cp", `${jars}/*`, ...properties, join(SOURCES, "Programs.java")];
    this.#jvm = new CommandJvm(spawn(JAVA_17, words, { stdio: ["pipe", "pipe", "inherit"] }));
  }

  async run(
    program: keyof typeof PROGRAMS,
    ...words: readonly string[]
  ): Promise<{ exit: number; stdout: string }> {
    const { exit, stdout } = await this.#jvm.ask([PROGRAMS[program], ...words]);
    // A shell hears the last byte of an exit code.
    return { exit: exit & 0xff, stdout: stdout.toString() };
  }

  close(): Promise<void> {
    return this.#jvm.close();
  }
}

/** The Java client, which continuously writes small files. A file contains its name 100 times. */
export class JavaWriter {
  readonly acknowledged: Acknowledged[] = [];
  readonly failures: string[] = [];
  readonly ready: Promise<void>;
  readonly #jvm: ChildProcess;
  readonly #done: Promise<void>;

  constructor(
    classpath: string,
    directory: string,
    writeType: string,
    settings: Readonly<Record<string, string>>,
  ) {
    const pairs = Object.entries(settings).map(([key, value]) => `${key}=${value}`);
    this.#jvm = spawnJava(classpath, ["writer", directory, writeType, ...pairs], {
      heap: "512m",
      isLongRunning: false,
    });
    if (this.#jvm.stdout === null) throw new Error("The JVM has no standard output");
    const reader = createInterface({ input: this.#jvm.stdout });
    this.ready = new Promise((resolveReady, rejectReady) => {
      reader.on("line", (line) => {
        const [kind, name = "", third = "", fourth = ""] = line.split("\t");
        if (kind === "ready") resolveReady();
        else if (kind === "ok")
          this.acknowledged.push({ name, startMs: Number(third), endMs: Number(fourth) });
        else if (kind === "failed") this.failures.push(`${name}: ${third}`);
      });
      this.#jvm.once("exit", (code) =>
        rejectReady(new Error(`The Java writer ended with ${code}`)),
      );
    });
    this.#done = new Promise((done) => this.#jvm.once("close", () => done()));
  }

  async stop(): Promise<void> {
    this.#jvm.stdin?.end("stop\n");
    await this.#done;
  }

  kill(): void {
    this.#jvm.kill("SIGKILL");
  }
}
