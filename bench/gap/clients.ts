/**
 * The clients whose waits are measured. Each writes and reads small files in one directory.
 * @module
 */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { FileSystem } from "../../src/client/file_system.ts";
import { jvmSetup } from "../../test/engines/setup.ts";
import { JAVA_17 } from "../../test/jdk.ts";
import { CLI, type CommandResult } from "../../test/process/commands.ts";
import type { LocalCluster } from "../../test/process/local_cluster.ts";
import { S3Proxy } from "../../test/process/s3_proxy.ts";
import { S3Client } from "../small_files/s3_client.ts";

export type Client = {
  readonly name: string;
  write(file: string): Promise<unknown>;
  read(file: string): Promise<unknown>;
  close(): unknown;
};

export const WRITE_TYPE = "alluxio.user.file.writetype.default=CACHE_THROUGH";
export const EDGE_TOKEN = "the-token-of-the-bench";
const CONTENT = new Uint8Array(1000);

async function outputOf(command: Promise<CommandResult>): Promise<string> {
  const { exit, stdout, stderr } = await command;
  if (exit !== 0) throw new Error(`${stdout}${stderr}`);
  return String(stdout);
}

/** @param helper a process that ends with the client */
export function javaClient(
  name: string,
  classpath: string,
  options: readonly string[],
  helper?: ChildProcess,
): Client {
  const flags = ["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", `-D${WRITE_TYPE}`];
  // As on another host than the workers'.
  flags.push("-Dalluxio.user.short.circuit.enabled=false");
  const jvm = spawn(JAVA_17, [...flags, ...options, "-cp", classpath, "bench/gap/Probe.java"], {
    stdio: ["pipe", "pipe", "ignore"],
  });
  const answers = createInterface({ input: jvm.stdout })[Symbol.asyncIterator]();
  const call = async (verb: string, file: string) => {
    jvm.stdin.write(`${verb} /gap/${file}\n`);
    const { value = "The JVM has ended" } = await answers.next();
    if (value !== "ok") throw new Error(value);
  };
  return {
    name,
    write: (file) => call("write", file),
    read: (file) => call("read", file),
    close() {
      jvm.kill("SIGKILL");
      helper?.kill();
    },
  };
}

async function* javaClients(cluster: LocalCluster, classpath: string): AsyncGenerator<Client> {
  const settings = async (...flags: string[]) =>
    (await outputOf(cluster.cli("client", "settings", "--format", "java", ...flags)))
      .trim()
      .split("\n");
  yield javaClient("Java", classpath, [`-Dalluxio.master.rpc.addresses=${cluster.masters}`]);
  yield javaClient("Java, settings", classpath, await settings());
  const { jar, options } = await jvmSetup(cluster);
  yield javaClient("Java, setup", `${jar}:${classpath}`, options);
  const relay = spawn(process.execPath, [CLI, "client", "relay", "--port", "0"], {
    env: { ...process.env, ALLUXIO_CONF_DIR: join(cluster.dir, "conf") },
    stdio: ["ignore", "pipe", "ignore"],
  });
  const [, port = ""] = /:(\d+)/.exec(String(await once(relay.stdout, "data"))) ?? [];
  yield javaClient("Java, relay", classpath, await settings("--relay", "--port", port), relay);
}

async function libraryClient({ masters }: LocalCluster): Promise<Client> {
  const files = await FileSystem.connect({ masters });
  return {
    name: "TypeScript",
    write: (file) => files.writeFile(`/gap/${file}`, CONTENT),
    read: (file) => files.readFile(`/gap/${file}`),
    close: () => files.close(),
  };
}

async function mountClient(cluster: LocalCluster): Promise<Client> {
  const folder = join(cluster.dir, "mounted");
  await mkdir(folder);
  await outputOf(cluster.cli("mount", "/gap", folder));
  return {
    name: "mount",
    write: (file) => writeFile(join(folder, file), CONTENT),
    read: (file) => readFile(join(folder, file)),
    close: () => cluster.cli("unmount", "--lazy", folder),
  };
}

async function s3Client(cluster: LocalCluster): Promise<Client> {
  const proxy = await S3Proxy.start(cluster);
  const s3 = new S3Client({
    endpoint: proxy.endpoint,
    accessKey: cluster.user,
    secret: proxy.secret,
  });
  return {
    name: "S3",
    write: (file) => s3.send("PUT", `gap/${file}`, CONTENT),
    read: (file) => s3.send("GET", `gap/${file}`),
    close() {
      s3.close();
      return proxy.stop();
    },
  };
}

/** Each call is a new process, whose start counts, too. */
async function commandClient(cluster: LocalCluster): Promise<Client> {
  const source = join(cluster.dir, "content");
  await writeFile(source, CONTENT);
  return {
    name: "CLI",
    write: (file) => outputOf(cluster.cliProcess("fs", "copyFromLocal", source, `/gap/${file}`)),
    read: (file) => outputOf(cluster.cliProcess("fs", "cat", `/gap/${file}`)),
    close() {},
  };
}

async function edgeClient(cluster: LocalCluster): Promise<Client> {
  // The built package, since its sources need the types of a browser.
  const edge = await import(resolve("workers-runtime/dist/index.js"));
  const masters = cluster.masters.map(
    (_, at) => `localhost:${cluster.node("master", at + 1).webPort}`,
  );
  const client = edge.connect({ masters, token: EDGE_TOKEN });
  return {
    name: "edge",
    write: (file) => edge.writeFile(client, `/gap/${file}`, CONTENT, { overwrite: true }),
    read: (file) => client.read(`/gap/${file}`),
    close: () => client.close(),
  };
}

/** @param classpath null: without Java */
export async function* rockpoolClients(
  cluster: LocalCluster,
  classpath: string | null,
): AsyncGenerator<Client> {
  await outputOf(cluster.cli("fs", "mkdir", "/gap"));
  yield libraryClient(cluster);
  if (existsSync("/dev/fuse")) yield mountClient(cluster);
  yield s3Client(cluster);
  yield commandClient(cluster);
  yield edgeClient(cluster);
  if (classpath !== null) yield* javaClients(cluster, classpath);
}
