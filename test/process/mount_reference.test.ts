/**
 * Random system calls give the same results on mounts as on a local disk (reference_calls.py).
 * `ROCKPOOL_MOUNT_SEED` is the first seed, and `ROCKPOOL_MOUNT_SEEDS` their number.
 * @module
 */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { describe, test } from "node:test";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

const { ROCKPOOL_MOUNT_SEED: first = "1", ROCKPOOL_MOUNT_SEEDS: count = "40" } = process.env;
const skip =
  reasonNotToMount() || (spawnSync("python3", ["-V"]).status !== 0 && "python3 is missing");

describe("mounts beside a local disk", { skip }, () => {
  // So that the age of a cache, and with it the speed of the machine, decides nothing.
  const mounted = useMount(["-o", "attr_timeout=3600"], 3);

  test("seeded system calls have the same results", async () => {
    await mounted.unmount(2);
    await mounted.mount(2, "-o", "attr_timeout=0", "-Dalluxio.user.file.metadata.sync.interval=0");
    const folders = ["local", "underFSStorage"].map((name) => join(mounted.cluster.dir, name));
    const mounts = [2, 0, 1].map((host) => mounted.at("/", host));
    const words = ["test/process/reference_calls.py", first, count, ...folders, ...mounts];
    const child = spawn("python3", words, { stdio: ["ignore", "pipe", "inherit"] });
    const [differences, [exit]] = await Promise.all([text(child.stdout), once(child, "close")]);
    assert.equal(exit, 0, differences);
  });
});
