/**
 * Commands of the shell where they meet the local disk: as a side of a copy, and as under store.
 * @module
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  appendFileSync,
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { after, before, describe, test } from "node:test";
import { LocalCluster } from "./local_cluster.ts";

describe("the shell and local files", () => {
  let cluster: LocalCluster;
  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  });
  after(async () => {
    await cluster?.stop();
  });

  /** Makes a local folder with files, each of which holds its own name. */
  function folderWith(name: string, ...files: readonly string[]): string {
    const folder = join(cluster.dir, name);
    for (const file of files) {
      mkdirSync(dirname(join(folder, file)), { recursive: true });
      writeFileSync(join(folder, file), file);
    }
    return folder;
  }

  async function fs(...words: readonly string[]) {
    const result = await cluster.cli("fs", ...words);
    assert.equal(result.exit, 0, `${words.join(" ")}: ${result.stdout}${result.stderr}`);
    return result;
  }

  async function refused(message: RegExp, ...words: readonly string[]): Promise<void> {
    const { exit, stdout, stderr } = await cluster.cli("fs", ...words);
    assert.match(`${stdout}${stderr}`, message);
    assert.equal(exit, 255, words.join(" "));
  }

  test("matches of a wildcard are skipped as in a tree, and a named pipe is read", async () => {
    const folder = folderWith("matched", "file", "in/file");
    symlinkSync("/dev/null", join(folder, "device"));
    symlinkSync(".", join(folder, "itself"));
    symlinkSync("..", join(folder, "in/up"));
    const skipped = async (pattern: string) => {
      const { stderr } = await fs(
        "copyFromLocal",
        "--overwrite",
        join(folder, pattern),
        "/matched",
      );
      return stderr.replaceAll(`Skipped file://${folder}/`, "").match(/^[^:\n]+/gm);
    };
    assert.deepEqual(await skipped("*"), ["device", "in/up", "itself"]);
    const pipe = join(folder, "pipe");
    execFileSync("mkfifo", [pipe]);
    assert.deepEqual(await skipped("p*"), ["pipe"]);
    const { stdout } = await fs("ls", "-R", "/matched");
    assert.deepEqual(stdout.match(/(?<=\/matched\/).*/g), ["file", "in", "in/file"]);
    await Promise.all([fs("copyFromLocal", pipe, "/piped"), writeFile(pipe, "through")]);
    assert.equal((await fs("cat", "/piped")).stdout, "through");
  });

  test("head and tail print the new version of a file that grew before its first read", async () => {
    const folder = folderWith("underFSStorage/grown", "head", "tail");
    await fs("ls", "/grown");
    for (const name of ["head", "tail"]) appendFileSync(join(folder, name), " and more");
    assert.equal((await fs("head", "-c", "8", "/grown/head")).stdout, "head and");
    assert.equal((await fs("tail", "-c", "4", "/grown/tail")).stdout, "more");
  });

  test("a mounted folder is not copied into itself, in either direction", async () => {
    const folder = folderWith("mounted", "d/file");
    const link = join(cluster.dir, "link");
    symlinkSync(folder, link);
    await fs("mount", "/m", folder);
    await fs("ls", "-R", "/m");
    for (const path of [folder, link]) {
      await refused(/which is within it/, "copyFromLocal", path, "/m/new/bak");
      await refused(/which is within it/, "cp", "-R", `file://${path}`, "/m/d");
      await refused(/which is within it/, "copyToLocal", "/m", join(path, "new/bak"));
      await refused(/which is within it/, "copyToLocal", "/m", join(path, "d"));
    }
    assert.deepEqual(readdirSync(folder, { recursive: true }).sort(), ["d", "d/file"]);
    assert.deepEqual((await fs("ls", "-R", "/m")).stdout.match(/\/m\/\S*/g), ["/m/d", "/m/d/file"]);
    await fs("copyFromLocal", join(folder, "d"), "/m/d2");
    await fs("copyToLocal", "/m/d", join(folder, "d3"));
  });

  test("a copy is no more open than its source and the umask allow", async () => {
    const folder = folderWith("modes", "tree/private", "tree/open", "tree/closed/inner");
    chmodSync(join(folder, "tree/private"), 0o600);
    chmodSync(join(folder, "tree/closed"), 0o700);
    await fs("copyFromLocal", join(folder, "tree"), "/modes");
    await fs("cp", "-R", "/modes", "/modes2");
    await fs("copyToLocal", "/modes2", join(folder, "back"));
    const modes = { private: 0o600, open: 0o644, closed: 0o700, "": 0o755 };
    for (const [name, mode] of Object.entries(modes))
      assert.equal(
        statSync(join(folder, "back", name)).mode & 0o777,
        mode & ~process.umask(),
        name,
      );

    const umask = process.umask(0o077);
    await fs("cp", "/modes/open", "/modes/mine").finally(() => process.umask(umask));
    assert.match((await fs("ls", "/modes/mine")).stdout, /^-rw------- /);
  });

  test("journal, metastore and logs are closed to other accounts", () => {
    for (const name of ["master-1/journal", "master-1/metastore", "logs/master-1.log"])
      assert.equal(statSync(join(cluster.dir, name)).mode & 0o077, 0, name);
  });

  test("a source with percent escapes is the reading that exists, and is refused if both do", async () => {
    const folder = folderWith("sources", "q%41", "qA", "ts=10%3A00/f", "a b", "100%");
    const copied = async (name: string) => {
      const { stderr } = await fs("cp", "--overwrite", `file://${folder}/${name}`, "/escaped");
      return [(await fs("cat", "/escaped")).stdout, stderr.startsWith("Taking ")];
    };
    await refused(/may mean ".*q%41" or ".*qA"/, "cp", `file://${folder}/q%41`, "/escaped");
    assert.deepEqual(await copied("ts=10%3A00/*"), ["ts=10%3A00/f", false]);
    assert.deepEqual(await copied("a%20b"), ["a b", true]);
    assert.deepEqual(await copied("100%"), ["100%", false]);
    await fs("copyFromLocal", join(folder, "q%41"), "/plain");
    assert.equal((await fs("cat", "/plain")).stdout, "q%41");
  });

  test("a target with percent escapes replaces no file in doubt", async () => {
    const kept = ["r A", "s%20A", "b%41/f", "bA/f", "my dir/f"];
    const folder = folderWith("targets", ...kept, "ts=10%3A00/f");
    await fs("copyFromLocal", join(folderWith("new", "new"), "new"), "/new");
    for (const name of ["s%20A", "b%41/f", "r%20A", "my%20dir/f"])
      await refused(/may mean/, "cp", "/new", `file://${folder}/${name}`);
    for (const name of kept) assert.equal(readFileSync(join(folder, name), "utf8"), name);
    for (const [written, meant] of [
      ["ts=10%3A00/f", "ts=10%3A00/f"],
      ["my%20dir/g", "my dir/g"],
      ["n%20A", "n A"],
    ] as const) {
      const { stderr } = await fs("cp", "/new", `file://${folder}/${written}`);
      assert.equal(readFileSync(join(folder, meant), "utf8"), "new");
      assert.equal(stderr.startsWith("Taking "), written !== meant, stderr);
    }
  });
});
