/**
 * Every master and worker of the last release is upgraded in turn, while clients of both builds
 * write, rename, read and delete. No client sees an error, errors keep their reasons at each stage,
 * and in the end the namespace and the under store hold exactly what was acknowledged.
 * @module
 */

import assert from "node:assert/strict";
import { chmodSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { finished } from "node:stream/promises";
import { after, before, describe, test } from "node:test";
import { pathToFileURL } from "node:url";
import type { WriteType } from "../../src/client/file_status.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { BlockWorker } from "../../src/network/proto/gen/block_worker.ts";
import { openChannel } from "../../src/network/rpc/channel.ts";
import { LocalCluster } from "./local_cluster.ts";
import { relayAsNobody, whyNoOtherAccount } from "./other_account.ts";
import { buildRelease, hasRelease, LAST_RELEASE } from "./released_build.ts";
import { listOf } from "./whole_listing.ts";

const STORE_KEY = "secret-of-the-store";
const UNDER_LOAD = /^\/load(\/|$)/;

const contentOf = (path: string) => path.repeat(100);
const textAt = async (files: FileSystem, path: string) =>
  Buffer.from(await files.readFile(path)).toString();

/** Meanwhile, unpersisted files of that worker cannot be read. */
let workerRestart: Promise<unknown> | null = null;

/** A client that changes its own directory until it is stopped or sees an error. */
class Load {
  readonly directory: string;
  /** The files that must exist. */
  readonly names = new Set<string>();
  rounds = 0;
  failure: unknown = null;
  readonly #done: Promise<void>;
  #isStopped = false;

  constructor(files: FileSystem, directory: string, writeType: WriteType) {
    this.directory = directory;
    this.#done = this.#run(files, writeType).catch((error: unknown) => {
      this.failure = error;
    });
  }

  async #run(files: FileSystem, writeType: WriteType): Promise<void> {
    for (; !this.#isStopped; this.rounds++) {
      const path = `${this.directory}/${this.rounds}`;
      await files.writeFile(`${path}.new`, contentOf(path), { writeType });
      await files.rename(`${path}.new`, path);
      this.names.add(`${this.rounds}`);
      if (this.rounds % 2 === 0)
        await files.writeFile(path, contentOf(path), {
          writeType,
          isOverwrite: true,
          isStaged: true,
        });
      const text = await textAt(files, path).catch(async (error: unknown) => {
        if (writeType !== "ASYNC_THROUGH" || workerRestart === null) throw error;
        await workerRestart;
        return textAt(files, path);
      });
      assert.equal(text, contentOf(path));
      const old = `${this.rounds - 3}`;
      if (this.rounds % 4 !== 0 && this.names.delete(old))
        await files.delete(`${this.directory}/${old}`);
    }
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#done;
  }
}

describe(`a rolling upgrade from ${LAST_RELEASE}`, { skip: !hasRelease(LAST_RELEASE) }, () => {
  let cluster: LocalCluster;
  let files: FileSystem;
  let oldFiles: FileSystem;
  let untouched: readonly string[];
  const loads: Load[] = [];

  before(async () => {
    const cli = buildRelease(LAST_RELEASE);
    cluster = await LocalCluster.start({ masters: 3, workers: 2, cli });
    const { masters } = cluster;
    const old = await import(pathToFileURL(join(dirname(cli), "client.js")).href);
    oldFiles = await old.FileSystem.connect({ masters });
    files = await FileSystem.connect({ masters });
    for (const writeType of ["MUST_CACHE", "CACHE_THROUGH", "THROUGH"] as const)
      await oldFiles.writeFile(`/before/${writeType}`, writeType.repeat(50_000), { writeType });
    const xattr = new Map([["user.colour", Buffer.from("blue")]]);
    await oldFiles.setAttribute("/before/CACHE_THROUGH", { mode: 0o640, isPinned: true, xattr });
    await run("fs", "quota", "set", "--files", "1", "/before");
    chmodSync(cluster.dir, 0o755); // else the upgrade closes the mount point, too
    mkdirSync(join(cluster.dir, "second"));
    const properties = new Map([
      ["s3a.accessKeyId", "id"],
      ["s3a.secretKey", STORE_KEY],
    ]);
    await oldFiles.mount("/second", join(cluster.dir, "second"), { properties });
    untouched = await listOf(files);
    for (const [build, client] of Object.entries({ old: oldFiles, new: files }))
      for (const writeType of ["ASYNC_THROUGH", "CACHE_THROUGH"] as const)
        loads.push(new Load(client, `/load/${build}-${writeType}`, writeType));
  });
  after(async () => {
    await Promise.all(loads.map((load) => load.stop()));
    await files?.close();
    await oldFiles?.close();
    await cluster?.stop();
  });

  async function run(...words: readonly string[]): Promise<string> {
    const { exit, stdout, stderr } = await cluster.cli(...words);
    assert.equal(exit, 0, `${words.join(" ")}: ${stdout}${stderr}`);
    return stdout;
  }

  /** Every client makes progress with the present mix of builds, and old data is intact. */
  async function expectService(): Promise<void> {
    const goals = loads.map((load) => ({ load, rounds: load.rounds + 4 }));
    await cluster.until("all clients make progress", () =>
      goals.every(({ load, rounds }) => load.failure !== null || load.rounds >= rounds),
    );
    for (const { failure } of loads) assert.ifError(failure);
    assert.deepEqual(await listOf(files, UNDER_LOAD), untouched);
    await assert.rejects(files.createDirectory("/before/more"), { reason: "QUOTA_EXCEEDED" });
    await assert.rejects(files.createDirectory("/before/THROUGH/d"), { reason: "PARENT_IS_FILE" });
  }

  async function upgrade(kind: "master" | "worker", number: number): Promise<void> {
    const stopped = run("local", "stop", kind, String(number), "--dir", cluster.dir);
    const restart = stopped.then(() => cluster.startProcess(kind, number));
    if (kind === "worker") workerRestart = restart;
    await restart;
    await expectService();
    workerRestart = null;
  }

  async function elect(number: number): Promise<void> {
    if ((await cluster.leader()) !== number)
      await run(
        "fsadmin",
        "journal",
        "quorum",
        "elect",
        "-address",
        cluster.journalAddress(number),
      );
    await expectService();
  }

  test("leaders of both builds serve with workers and clients of both", async () => {
    await expectService();
    const leader = await cluster.leader();
    const [first = 0, second = 0] = [1, 2, 3].filter((number) => number !== leader);
    await upgrade("master", first);
    await upgrade("worker", 1);
    await elect(first);
    await elect(leader); // it has applied the new leader's entries
    await upgrade("master", second);
    const open = await files.createFile("/load/open", { writeType: "CACHE_THROUGH" });
    await upgrade("master", leader);
    await finished(open.end("begun before"));
    assert.equal(await textAt(files, "/load/open"), "begun before");
    await expectService();
    await upgrade("worker", 2);
  });

  test("the cluster ends up closed, and its credentials encrypted", {
    skip: whyNoOtherAccount,
  }, async () => {
    for (const { kind, number, rpcPort } of cluster.processes.nodes) {
      // The last worker may have started after the end of the upgrade. It logs nothing then.
      const wasOpen = kind !== "worker" || number !== 2;
      if (wasOpen)
        await cluster.until(`${kind} ${number} logs the end`, () =>
          cluster.log(kind, number).includes("closedAfterUpgrade"),
        );
      using relay = await relayAsNobody(rpcPort);
      const isClosed = () => refusesLogin(relay.port, cluster.user);
      if (wasOpen) assert.ok(await isClosed(), `${kind} ${number} is closed`);
      else await cluster.until(`${kind} ${number} is closed`, isClosed);
    }
    await expectService();
    await cluster.until("a backup lacks the key of the mount", async () => {
      const stdout = await run("fsadmin", "backup", "--local", cluster.dir);
      const [path = ""] = /\/\S+\.rockpool/.exec(stdout) ?? [];
      const backup = readFileSync(path.replace(/^\/+/, "/"), "latin1");
      return backup.includes("sealed:1:") && !backup.includes(STORE_KEY);
    });
  });

  test("the namespace and the under store hold exactly what was acknowledged", async (context) => {
    await Promise.all(loads.map((load) => load.stop()));
    for (const { directory, names, rounds, failure } of loads) {
      assert.ifError(failure);
      context.diagnostic(`${directory}: ${rounds} rounds`);
      const listed = new Set<string>();
      for await (const { name, path } of files.listStatus(directory)) {
        listed.add(name);
        const { ufsPath } = await files.getStatus(path, { awaitsPersist: true });
        assert.equal(await textAt(files, path), contentOf(path));
        assert.equal(readFileSync(ufsPath, "utf8"), contentOf(path));
      }
      assert.deepEqual(listed, names);
      assert.deepEqual(new Set(storedIn((await files.getStatus(directory)).ufsPath)), names);
    }
  });
});

/** Whether a server refuses a new connection that names a user without a proof. */
async function refusesLogin(port: number, user: string): Promise<boolean> {
  const channel = openChannel({ host: "127.0.0.1", port, auth: { kind: "simple", user } });
  try {
    await channel.unary(BlockWorker.methods.ClearMetrics, {});
    return false;
  } catch (error) {
    assert.match(String(error), /may not act as user/);
    return true;
  } finally {
    channel.close();
  }
}

/** Without temporary files, which a stopped worker may leave. */
function storedIn(folder: string): readonly string[] {
  return readdirSync(folder).filter((name) => !name.startsWith(".rockpool."));
}
