import assert from "node:assert/strict";
import { test } from "node:test";
import { parseMounts } from "../../base/world/mount_table.ts";
import { requireWritable } from "./local_unwritable.ts";

test("changes are refused on a mount of rclone, and neither beside it nor on a disk in it", () => {
  const mounts = parseMounts(`1 0 8:1 / / rw - ext4 /dev/sda rw
2 1 0:52 / /remote rw - fuse.rclone lake: rw
3 2 0:53 / /remote/disk rw - tmpfs tmpfs rw`);
  assert.throws(() => requireWritable(mounts, "/remote/f"), /rclone mount/);
  for (const path of ["/remote2/f", "/remote/disk/f"]) requireWritable(mounts, path);
});
