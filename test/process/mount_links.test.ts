/**
 * Symbolic links of a mount, as the under store keeps them.
 * @module
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { lstat, readlink, symlink } from "node:fs/promises";
import { describe, test } from "node:test";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

describe("symbolic links of a mount", { skip: reasonNotToMount() }, () => {
  const mounted = useMount();
  const { at, text } = mounted;

  test("the target outlasts the masters' record of the link", async () => {
    const { cluster, files } = mounted;
    const target = "../bücher/a b";
    await symlink(target, at("/link"));
    assert.equal(await readlink(at("/link")), target);
    assert.equal((await lstat(at("/link"))).size, Buffer.byteLength(target));
    await cluster.until("the link is persisted", async () => {
      return (await files.getStatus("/link")).persistence === "PERSISTED";
    });
    assert.equal((await cluster.cli("fs", "rm", "--alluxioOnly", "/link")).exit, 0);
    assert.equal(await text("/link"), target);
    // The kernel does not remember this name as a link.
    await files.rename("/link", "/loaded");
    execFileSync("sh", ["-c", 'ln -sfn "$(cat "$0")" "$0"', at("/loaded")]);
    assert.equal(await readlink(at("/loaded")), target);
  });
});
