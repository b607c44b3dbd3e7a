/**
 * A cluster with one worker whose root is mounted, for the tests of one suite.
 * @module
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { type FileHandle, mkdtemp, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, before } from "node:test";
import { PidFile } from "../../src/base/world/pid_file.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { mountAt } from "../../src/front_ends/fuse/kernel/mount_point.ts";
import { LocalCluster } from "./local_cluster.ts";

/**
 * Starts it before the tests of the calling suite, and ends it after them.
 * @param options of `rockpool mount`
 * @param hostCount how many mounts there are
 */
export function useMount(
  options: readonly string[] = [],
  hostCount = 1,
  { masters = 1, workerBytes = 1024 ** 3, definitions = [] as readonly string[] } = {},
) {
  let cluster: LocalCluster;
  let files: FileSystem;
  const folders: string[] = [];
  const descriptors: FileHandle[] = [];
  const logs = () => join(cluster.dir, "mount-logs");
  const cli = (verb: string, ...words: readonly string[]) =>
    cluster.cli(
      verb,
      `-Dalluxio.logs.dir=${logs()}`,
      `-Drockpool.mount.spool.path=${join(cluster.dir, "spool")}`,
      ...words,
    );
  const folderOf = (host: number) => folders[host] ?? assert.fail("no such host");
  const mount = async (folder: string, ...more: readonly string[]) => {
    const result = await cli("mount", ...options, ...more, "/", folder);
    assert.equal(result.exit, 0, result.stdout + result.stderr);
  };
  /** A program that visits all mounts of this host, as df does, keeps one busy for a time. */
  const unmount = async (host: number, ...flags: readonly string[]) => {
    let result!: Awaited<ReturnType<typeof cli>>;
    await cluster.until("no program uses the mount", async () => {
      result = await cli("unmount", ...flags, folderOf(host));
      return !result.stderr.includes("Programs use");
    });
    return result;
  };
  before(async () => {
    cluster = await LocalCluster.start({ masters, workers: 1, workerBytes, definitions });
    files = await FileSystem.connect({ masters: cluster.masters });
    while (folders.length < hostCount) {
      const folder = await mkdtemp(join(tmpdir(), "rockpool-mount-"));
      folders.push(folder);
      await mount(folder);
    }
  });
  after(async () => {
    // A descriptor that a failed test leaves would keep the mount, and this process, from ending.
    await Promise.allSettled(descriptors.map((file) => file.close()));
    for (const folder of folders)
      if (mountAt(folder) !== null) await cli("unmount", "--lazy", folder);
    await files?.close();
    await cluster?.stop();
    for (const folder of folders) await rm(folder, { recursive: true });
  });
  return {
    get cluster() {
      return cluster;
    },
    /** Another client than the mount. */
    get files() {
      return files;
    },
    /** Where a host has a path of the cluster. */
    at: (path: string, host = 0) => join(folderOf(host), path),
    cli,
    mount: (host: number, ...more: readonly string[]) => mount(folderOf(host), ...more),
    unmount,
    async mountAgain(host: number): Promise<void> {
      assert.equal((await unmount(host)).exit, 0);
      await mount(folderOf(host));
    },
    /** The process that serves a mount. `fuse stat` would probe the mounts of other tests too. */
    async pid(host: number): Promise<number> {
      const ending = `${basename(folderOf(host))}.pid`;
      const name = readdirSync(logs()).find((one) => one.endsWith(ending)) ?? ending;
      return new PidFile(join(logs(), name)).running()?.pid ?? assert.fail("no process serves it");
    },
    /** The text of a file in the cluster. */
    text: async (path: string) => Buffer.from(await files.readFile(path)).toString(),
    async open(path: string, flags: string | number = "r"): Promise<FileHandle> {
      const file = await open(path, flags);
      descriptors.push(file);
      return file;
    },
    /** The logs of the mounts' processes. */
    log(): string {
      const names = readdirSync(logs()).filter((one) => one.endsWith(".out"));
      return names.map((name) => readFileSync(join(logs(), name), "utf8")).join("");
    },
  };
}
