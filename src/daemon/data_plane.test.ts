import assert from "node:assert/strict";
import { test } from "node:test";
import { createConfiguration } from "../base/conf/configuration.ts";
import { cpuQuota } from "../base/world/cpu_quota.ts";
import { defaultThreadCount, fetchMemoryOf, saturatedThreads } from "./data_plane.ts";

test("small hosts and containers get no data threads", () => {
  const counts = [2, 3, 4, 9, 192].map((cores) =>
    defaultThreadCount({ cores, memoryBytes: 2 ** 36 }),
  );
  assert.deepEqual(counts, [0, 0, 2, 4, 16]);
  assert.equal(defaultThreadCount({ cores: 64, memoryBytes: 2 ** 29 }), 0);
  assert.equal(defaultThreadCount({ cores: 64, memoryBytes: 2 ** 31 }), 4);
});

test("a worker's fetch memory follows its host, unless it is set", () => {
  const mibOf = (cores: number, gib: number, set: Record<string, string> = {}) => {
    const assignments = Object.entries(set).map(([name, value]) => ({
      name,
      value,
      origin: "site",
    }));
    const configuration = createConfiguration([{ source: "SITE_PROPERTY", assignments }]);
    return fetchMemoryOf(configuration, { cores, memoryBytes: gib * 2 ** 30 }) / 2 ** 20;
  };
  assert.deepEqual(
    [mibOf(2, 64), mibOf(8, 64), mibOf(192, 64), mibOf(192, 2)],
    [256, 512, 1024, 256],
  );
  assert.equal(mibOf(192, 64, { "rockpool.worker.fetch.memory": "256MB" }), 256);
  assert.equal(mibOf(192, 64, { "rockpool.data.memory": "768MB" }), 384);
});

test("the lowest CPU quota of a process's control groups counts", () => {
  const quotaOf = (files: Record<string, string>) =>
    cpuQuota((path) => files[path.replace("/sys/fs/cgroup", "")] ?? "");
  assert.equal(quotaOf({}), Infinity);
  assert.equal(
    quotaOf({ "/cpu/cpu.cfs_quota_us": "-1\n", "/cpu/cpu.cfs_period_us": "100000\n" }),
    Infinity,
  );
  assert.equal(
    quotaOf({ "/cpu/cpu.cfs_quota_us": "50000\n", "/cpu/cpu.cfs_period_us": "100000\n" }),
    0.5,
  );
  const nested = { "/a/b/cpu.max": "max 100000\n", "/a/cpu.max": "400000 100000\n" };
  assert.equal(quotaOf({ "/proc/self/cgroup": "0::/a/b\n", ...nested }), 4);
});

test("a thread is saturated when it has hardly idled since the last sample", () => {
  const sample = (main: number, data1: number) => new Map(Object.entries({ main, data1 }));
  assert.deepEqual(saturatedThreads(sample(100, 1), sample(102, 5.9)), ["data1"]);
});
