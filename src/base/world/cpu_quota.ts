/**
 * The CPU limit of this process's container, with fractions of cores.
 * @module
 */

import { posix } from "node:path";
import { readKernelFile } from "./kernel_files.ts";

const ROOT = "/sys/fs/cgroup";

/** The cores that the quotas of its control groups allow; Infinity without one. */
export function cpuQuota(read = readKernelFile): number {
  const quotas = [
    `${read(`${ROOT}/cpu/cpu.cfs_quota_us`)} ${read(`${ROOT}/cpu/cpu.cfs_period_us`)}`,
  ];
  let group = /^0::(\/.*)$/m.exec(read("/proc/self/cgroup"))?.[1] ?? "/";
  for (; group !== "/"; group = posix.dirname(group)) quotas.push(read(`${ROOT}${group}/cpu.max`));
  quotas.push(read(`${ROOT}/cpu.max`));
  const cores = quotas.map((text) => {
    const [quota = 0, period = 0] = text.trim().split(/\s+/).map(Number);
    return quota > 0 && period > 0 ? quota / period : Infinity;
  });
  return Math.min(...cores);
}
