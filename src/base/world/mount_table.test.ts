import assert from "node:assert/strict";
import { test } from "node:test";
import { mountOver, parseMounts } from "./mount_table.ts";

test("parseMounts() reads the system's table, with blanks in names and any optional fields", () => {
  const text = [
    "22 1 254:0 / / rw,relatime shared:1 - ext4 /dev/root rw",
    "40 22 0:52 / /mnt/my\\040data rw,nosuid - fuse.rockpool rockpool:/a\\040b rw,user_id=0",
    "",
  ].join("\n");
  assert.deepEqual(parseMounts(text), [
    { id: "22", device: "254:0", folder: "/", type: "ext4", source: "/dev/root" },
    {
      id: "40",
      device: "0:52",
      folder: "/mnt/my data",
      type: "fuse.rockpool",
      source: "rockpool:/a b",
    },
  ]);
});

test("mountOver() tells the innermost mount that holds a path", () => {
  assert.notEqual(mountOver("/proc/1"), "");
  assert.notEqual(mountOver("/proc/1"), mountOver("/"));
  assert.equal(mountOver("/process"), mountOver("/"));
});
