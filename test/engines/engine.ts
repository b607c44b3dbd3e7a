/**
 * Common parts of the engine tests: Alluxio's client as one jar, checks for required programs, and
 * a process that runs jobs.
 * @module
 */

import { type ChildProcess, execFileSync, type SpawnOptions, spawn } from "node:child_process";
import { readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { digestOf, isRunnable } from "../interop/java_client.ts";
import { FOR_JAVA_17 } from "../jdk.ts";
import { cachedFolder } from "../tool_cache.ts";

const CLIENT_POM = resolve("hadoop/client/pom.xml");
/** Our classes that the jar contains. */
const OWN_CLASSES = resolve("hadoop/src/main/java/rockpool");
const CLIENT_JAR = "alluxio-2.9.4-client.jar";
/** JVM flags that Alluxio's client and the engines need. */
export const OPEN_MODULES = [
  ...["lang", "lang.reflect", "io", "net", "nio", "text", "time"],
  ...["util", "util.concurrent", "util.concurrent.atomic", "util.regex"],
].map((name) => `--add-opens=java.base/java.${name}=ALL-UNNAMED`);

/** Checks the commands that an engine needs. Prints a message if one is missing. */
export function canRun(engine: string, commands: Readonly<Record<string, string>>): boolean {
  const missing = Object.entries(commands).find(([command, flag]) => !isRunnable(command, flag));
  if (missing === undefined) return true;
  const line = `${engine} NOT TESTED: there is no ${missing[0]} on the PATH`;
  console.error(`\n${"!".repeat(line.length)}\n${line}\n${"!".repeat(line.length)}\n`);
  if (process.env["ROCKPOOL_REQUIRE_ENGINES"] === "1") throw new Error(line);
  return false;
}

export const cached = (name: string, fill: (partial: string) => void) =>
  cachedFolder(`engines/${name}`, fill);

/** Runs an installation command. Its output goes to the tests' standard error. */
export function install(command: string, words: readonly string[]): void {
  execFileSync(command, words, { stdio: ["ignore", 2, 2] });
}

/** Builds the jar as docs/guide/engines.md describes. */
export function clientJar(): string {
  const sources = readdirSync(OWN_CLASSES, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".java"))
    .map((name) => join(OWN_CLASSES, name))
    .sort();
  const folder = cached(`client-${digestOf([CLIENT_POM, ...sources])}`, (partial) =>
    install("mvn", ["-q", "-B", "-f", CLIENT_POM, `-Dfolder=${partial}`, "package"]),
  );
  return join(folder, CLIENT_JAR);
}

/** A process that runs jobs one after another. Requests and answers are lines of JSON. */
export class Jobs {
  readonly #process: ChildProcess;
  readonly #answers: AsyncIterator<string>;

  constructor(command: string, words: readonly string[], options: SpawnOptions) {
    this.#process = spawn(command, words, { ...options, stdio: ["pipe", "pipe", "inherit"] });
    if (this.#process.stdout === null) throw new Error(`${command} has no standard output`);
    this.#answers = createInterface({ input: this.#process.stdout })[Symbol.asyncIterator]();
  }

  /** @returns the job's answer, whose type the caller knows */
  async run(job: string, args: Readonly<Record<string, unknown>>): Promise<unknown> {
    this.#process.stdin?.write(`${JSON.stringify({ job, args })}\n`);
    const line = await this.#answers.next();
    if (line.done === true) throw new Error(`The engine ended during ${job}`);
    const answer = JSON.parse(line.value) as { readonly result?: unknown; readonly error?: string };
    if (answer.error !== undefined) throw new Error(`${job}: ${answer.error}`);
    return answer.result;
  }

  async close(): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return;
    const ended = new Promise<void>((done) => this.#process.once("exit", () => done()));
    this.#process.stdin?.end();
    await ended;
  }
}

/** Compiles the Java programs in a test folder. @returns their class path */
export function compiled(folder: string, classpath: string): string {
  const sources = readdirSync(folder)
    .filter((name) => name.endsWith(".java"))
    .map((name) => join(folder, name));
  const classes = cached(`classes-${digestOf(sources)}`, (partial) =>
    install("javac", [...FOR_JAVA_17, "-nowarn", "-d", partial, "-cp", classpath, ...sources]),
  );
  return `${classes}:${classpath}`;
}

/** Runs a program to its end. @returns the last printed line, which is JSON */
export async function answerOf(
  command: string,
  words: readonly string[],
  options: SpawnOptions,
): Promise<unknown> {
  const program = spawn(command, words, { ...options, stdio: ["ignore", "pipe", "inherit"] });
  const ended = new Promise<number | null>((done) => program.once("close", done));
  if (program.stdout === null) throw new Error(`${command} has no standard output`);
  let last = "";
  for await (const line of createInterface({ input: program.stdout })) last = line;
  const exit = await ended;
  if (exit !== 0) throw new Error(`${command} ended with ${exit}: ${last}`);
  return JSON.parse(last);
}
