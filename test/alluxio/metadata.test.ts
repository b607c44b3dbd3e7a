/**
 * A real Alluxio 2.9.4 moves to Rockpool and back, by the steps of docs/guide/migrate.md. Promise
 * under test: Alluxio's own client lists the same paths with the same properties, ids and contents
 * after each move, also of files that only the folders of the worker have.
 * @module
 */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdir, mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir, userInfo } from "node:os";
import { join, resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { isRunnable } from "../interop/java_client.ts";
import { JAVA_17 } from "../jdk.ts";
import { freePorts } from "../services/ports.ts";
import { AlluxioServer } from "./alluxio_server.ts";
import { Installation } from "./installation.ts";

const missing = [JAVA_17, "mvn"].find((command) => !isRunnable(command, "-version"));
const why = missing === undefined ? false : `MOVES OF METADATA NOT TESTED: there is no ${missing}`;
if (why !== false && process.env["ROCKPOOL_REQUIRE_JAVA"] === "1") throw new Error(why);

const run = promisify(execFile);
const TREE = resolve("test/alluxio/java/Tree.java");
const PORTS = 6;

/** Alluxio's masters show directories with an attribute of a file in them, until they start again. */
function withoutStrays(lines: readonly string[]): readonly string[] {
  return lines.map((line) =>
    line.includes(" id=") ? line : line.replace(/s3_etag=\([^)]*\)/, ""),
  );
}

describe("a move of a real Alluxio", { skip: why }, () => {
  let folder = "";
  let alluxio: AlluxioServer;
  const installations: Installation[] = [];

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "rockpool-metadata-"));
    for (const name of ["other", "there", "back"]) await mkdir(join(folder, name));
    await writeFile(join(folder, "other/file"), "content");
    alluxio = new AlluxioServer({
      folder: join(folder, "alluxio"),
      rootUfs: join(folder, "ufs"),
      ports: await freePorts(PORTS),
      user: userInfo().username,
    });
  });
  after(async () => {
    await alluxio?.stop();
    for (const one of installations) await one.command("process", "stop", "all");
    await rm(folder, { recursive: true, force: true });
  });

  /** Runs steps of Tree.java. @returns the lines of its last listing */
  async function tree(...steps: readonly string[]): Promise<string[]> {
    const { stdout } = await run(JAVA_17, [...alluxio.words(TREE), ...steps]);
    const lines = stdout.split("\n").filter((line) => /^(\/|mount )/.test(line));
    // Whoever has the file persists it when its turn comes.
    return lines.map((line) => (/^\/later/.test(line) ? line.replace(/ state=\w+/, "") : line));
  }

  async function onlyFileIn(name: string): Promise<string> {
    const found = (await readdir(join(folder, name))).find((file) => file.endsWith(".gz"));
    assert.ok(found !== undefined, `a backup is in ${name}`);
    return join(folder, name, found);
  }

  /** Installs Rockpool beside Alluxio, with its configuration and the edits that are asked for. */
  async function install(name: string): Promise<Installation> {
    const rockpool = new Installation(join(folder, name));
    installations.push(rockpool);
    await rockpool.configure({ ...alluxio.site, "rockpool.security.trusted.hosts": "127.0.0.1" });
    const { exit, text } = await rockpool.command("migrate", "check");
    assert.notEqual(exit, 0, "the journal needs a folder of its own");
    assert.ok((await rockpool.edit(text)) > 0, text);
    await rockpool.done("migrate", "check");
    return rockpool;
  }

  test("its files move to Rockpool, are changed there, and move back", async () => {
    await alluxio.start();
    const steps = [`make=${join(folder, "other")}`, "list", `backup=${join(folder, "there")}`];
    const original = await tree(...steps);
    assert.ok(original.length > 25, original.join("\n"));
    await alluxio.stop();

    const rockpool = await install("rockpool");
    await rockpool.done("migrate", "run", "-y", await onlyFileIn("there"));
    assert.deepEqual(await tree("list"), original);
    const changed = await tree("change", "list");
    assert.notDeepEqual(changed, original);
    const words = ["journal", "backup", "--format", "alluxio", "--local"];
    await rockpool.done(...words, "--path", join(folder, "back"));
    await rockpool.done("process", "stop", "all");

    await alluxio.start(await onlyFileIn("back"));
    assert.deepEqual(await tree("list"), changed);
    // New ids must not meet those of files that came along.
    assert.ok((await tree("more", "list")).length > changed.length);
  });

  test("its journal is enough when it was killed and left no backup", async () => {
    const files = await tree("checkpoint", "vary", "list");
    await alluxio.stop("SIGKILL");
    const { "alluxio.master.journal.folder": journal } = alluxio.site;
    await rm(`${journal}-rockpool`, { recursive: true }); // of the first installation
    const rockpool = await install("again");
    await rockpool.done("migrate", "run", "-y", String(journal));
    // A file that was being written is left out, which changes its directory.
    const finished = files
      .filter((line) => !line.startsWith("/new/unfinished "))
      .map((line) => line.replace("/new | length=4", "/new | length=3"));
    const compared = (lines: readonly string[]) =>
      withoutStrays(lines).map((line) => line.replace(/^(\/new \|.* changed=)\d+/, "$1"));
    assert.deepEqual(compared(await tree("list")), compared(finished));
  });
});
