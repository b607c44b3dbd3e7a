import assert from "node:assert/strict";
import { test } from "node:test";
import { cpuQuota } from "../base/world/cpu_quota.ts";
import { saturatedThreads } from "./data_plane.ts";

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
