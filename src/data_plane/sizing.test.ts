import assert from "node:assert/strict";
import { test } from "node:test";
import { createConfiguration } from "../base/conf/configuration.ts";
import { processLimits } from "../base/world/process_limits.ts";
import { dataPlane } from "./current_plane.ts";
import { shareOf } from "./memory_shares.ts";
import { defaultThreadCount, memoryFor, sizeOf, threadCountWithin } from "./sizing.ts";

const [MiB, GiB] = [2 ** 20, 2 ** 30];

function configured(set: Record<string, string> = {}) {
  const assignments = Object.entries(set).map(([name, value]) => ({ name, value, origin: "site" }));
  return createConfiguration([{ source: "SITE_PROPERTY", assignments }]);
}

/** @returns the threads, and the budget in MiB */
function sized(kind: string, cores: number, gib: number, set: Record<string, string> = {}) {
  const size = sizeOf(kind, configured(set), { cores, memoryBytes: gib * GiB });
  return [size.threadCount, size.budgetBytes / MiB];
}

test("small hosts and containers get no data threads", () => {
  const counts = [2, 3, 4, 9, 192].map((cores) =>
    defaultThreadCount({ cores, memoryBytes: 2 ** 36 }),
  );
  assert.deepEqual(counts, [0, 0, 2, 4, 16]);
  assert.equal(defaultThreadCount({ cores: 64, memoryBytes: 2 ** 29 }), 0);
  assert.equal(defaultThreadCount({ cores: 64, memoryBytes: 2 ** 31 }), 4);
});

test("the budget follows the threads, and leaves half of a container", () => {
  assert.deepEqual(sized("fuse", 2, 64), [0, 512]);
  assert.deepEqual(sized("fuse", 32, 64), [16, 1024]);
  assert.deepEqual(sized("worker", 8, 64), [4, 1280]);
  assert.deepEqual(sized("master", 8, 64), [0, 640]);
  assert.deepEqual(sized("worker", 32, 1), [2, 512]);
});

test("a small budget gives fewer threads, unless their number is set", () => {
  const small = { "rockpool.data.memory": "128MB" };
  assert.deepEqual(sized("proxy", 32, 64, small), [4, 128]);
  assert.deepEqual(sized("proxy", 32, 64, { ...small, "rockpool.data.threads": "9" }), [9, 128]);
});

test("a server without threads has the shares that the properties name as defaults", () => {
  const shares = (["fetch", "upload", "edge"] as const).map((use) => shareOf(use, 640 * MiB) / MiB);
  assert.deepEqual(shares, [256, 128, 512]);
});

test("a property replaces its share, and more fetch memory raises the default budget", () => {
  const set = { "rockpool.worker.fetch.memory": "1GB" };
  assert.equal(memoryFor("fetch", configured()), dataPlane().pool.shareOf("fetch"));
  assert.equal(memoryFor("fetch", configured(set)), GiB);
  assert.deepEqual(sized("worker", 2, 64, set), [0, 640 + 1024 - 256]);
});

test("the edge keeps its capacity under a small budget, unless its own property is set", () => {
  const host = { cores: 2, memoryBytes: 64 * GiB };
  assert.ok(dataPlane().pool.shareOf("edge") < 512 * MiB);
  assert.equal(memoryFor("edge", configured(), host), 512 * MiB);
  const set = configured({ "rockpool.edge.memory.max": "32MB" });
  assert.equal(memoryFor("edge", set, host), 32 * MiB);
});

test("limits of address space and descriptors give fewer threads", () => {
  const within = (addresses: number | string, files: number) => {
    const limits = `Max open files  ${files}  ${files}  files\nMax address space  ${addresses}  x`;
    const status = `VmSize:\t${12 * MiB} kB`;
    return threadCountWithin(processLimits((path) => (path.endsWith("limits") ? limits : status)));
  };
  assert.ok(within("unlimited", 1024).count >= 16);
  assert.deepEqual([within(16 * GiB, 1024).count, within(13 * GiB, 1024).count], [8, 0]);
  assert.match(within(16 * GiB, 1024).reason, /ulimit -v/);
  assert.deepEqual([within("unlimited", 256).count, within("unlimited", 128).count], [2, 0]);
  assert.match(within("unlimited", 256).reason, /ulimit -n/);
  assert.equal(threadCountWithin(processLimits(() => "")).count, Infinity);
});
