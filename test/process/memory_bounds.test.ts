/**
 * The memory of workers, mounts and gateways: the manual's bound in a real control group, and limits
 * of the process.
 * @module
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { describe, type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { prepareLoad, residentMib, runLoad } from "./mixed_load.ts";
import { useMount } from "./mounted_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";
import { reasonNotToMount } from "./this_host.ts";

const [THREADS, BUDGET_MIB, TRANSFERS] = [2, 64, 16];
/** The formula of docs/guide/configure.md. */
const BOUND_MIB = 256 + 16 * THREADS + BUDGET_MIB + 8 * TRANSFERS;
const SETTINGS = [`rockpool.data.memory=${BUDGET_MIB}MB`, `rockpool.data.threads=${THREADS}`];

/** This process's memory control group, if it may make others below it. */
function ownGroup(): { folder: string; limitFile: string } | null {
  if (process.platform !== "linux" || process.getuid?.() !== 0) return null;
  const groups = readFileSync("/proc/self/cgroup", "utf8");
  const [first, second] = [/^\d+:memory:(.*)$/m, /^0::(.*)$/m].map((one) => one.exec(groups)?.[1]);
  if (first !== undefined) {
    const folder = join("/sys/fs/cgroup/memory", first);
    return existsSync(folder) ? { folder, limitFile: "memory.limit_in_bytes" } : null;
  }
  const control = join("/sys/fs/cgroup", second ?? "", "cgroup.subtree_control");
  const mayLimit = existsSync(control) && readFileSync(control, "utf8").includes("memory");
  return mayLimit ? { folder: join(control, ".."), limitFile: "memory.max" } : null;
}

const GROUP = ownGroup();

/** The kernel kills the process beyond the bound. Its present memory stays charged elsewhere. */
function confine(t: TestContext, pid: number): void {
  const { folder: parent, limitFile } = GROUP ?? assert.fail();
  const folder = join(parent, `rockpool-test-${pid}`);
  mkdirSync(folder);
  t.after(() => {
    if (existsSync(`/proc/${pid}`)) writeFileSync(join(parent, "cgroup.procs"), `${pid}`);
    rmdirSync(folder);
  });
  writeFileSync(join(folder, limitFile), `${BOUND_MIB - residentMib(pid, "VmRSS")}M`);
  writeFileSync(join(folder, "cgroup.procs"), `${pid}`);
}

describe("memory", { skip: reasonNotToMount() }, () => {
  const definitions = SETTINGS.map((one) => `-D${one}`);
  const mounted = useMount([...definitions, "-o", "stream", "-Dalluxio.locality.node=far"], 1, {
    definitions: SETTINGS,
  });
  const limited = (limit: string, ...words: readonly string[]) =>
    promisify(execFile)(
      "sh",
      [
        "-c",
        `ulimit ${limit}; exec "$@"`,
        "sh",
        process.execPath,
        resolve("bin/rockpool"),
        ...words,
      ],
      { env: { ...process.env, ALLUXIO_CONF_DIR: join(mounted.cluster.dir, "conf") } },
    );

  test("stays within the manual's bound under load", { skip: GROUP === null }, async (t) => {
    const { cluster, files, at } = mounted;
    const proxy = await S3Proxy.start(cluster, ...SETTINGS);
    const pids = {
      worker: cluster.pid("worker", 1),
      mount: await mounted.pid(0),
      gateway: proxy.pid,
    };
    for (const pid of Object.values(pids)) confine(t, pid);
    t.after(() => proxy.stop());
    await files.createDirectory("/bucket");
    const ways = { folder: at("/bucket"), s3: proxy.connect({ maxAttempts: 1 }), Bucket: "bucket" };
    t.after(() => ways.s3.destroy());
    await prepareLoad(ways);
    await runLoad(ways, TRANSFERS, (round) => round < 4);
    for (const [name, pid] of Object.entries(pids)) {
      const peakMib = residentMib(pid, "VmHWM");
      t.diagnostic(`${name}: ${peakMib} of ${BOUND_MIB} MiB`);
      assert.ok(peakMib <= BOUND_MIB, `${name}: ${peakMib} MiB`);
    }
  });

  test("commands read and write with little address space", async () => {
    await limited("-v 8000000", "fs", "copyFromLocal", "package.json", "/limited");
    const { stdout } = await limited("-v 8000000", "fs", "cat", "/limited");
    assert.equal(stdout, readFileSync("package.json", "utf8"));
  });

  for (const limit of ["-v 6000000", "-n 256"])
    test(`a mount under ulimit ${limit} starts with fewer threads, and says so`, async () => {
      const logs = `-Dalluxio.logs.dir=${join(mounted.cluster.dir, "mount-logs")}`;
      await mounted.unmount(0);
      await limited(limit, "mount", logs, "-Drockpool.data.threads=16", "/", mounted.at("/"));
      writeFileSync(mounted.at("/small"), limit);
      assert.equal(await mounted.text("/small"), limit);
      assert.match(mounted.log(), new RegExp(`fewerDataThreads.*ulimit ${limit.slice(0, 2)}`));
    });
});
