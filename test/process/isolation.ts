/**
 * Runs a test file in Linux namespaces with a private network and an empty /tmp, as their root. For
 * stored data that names fixed ports and paths.
 * @module
 */
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { DETACH_COPIED_MOUNTS } from "./this_host.ts";

/** The checkout may lie below /tmp, so it is bound to its path again. */
const SETUP = `${DETACH_COPIED_MOUNTS} &&
  PATH="$PATH:/usr/sbin:/sbin" && ip link set lo up && mount -t tmpfs tmpfs /tmp &&
  mkdir -p "$PWD" && mount --no-canonicalize --rbind . "$PWD" && cd "$PWD" && exec "$@"`;

function inNamespaces(command: readonly string[], stdio: "inherit" | "ignore"): number {
  const user = process.getuid?.() === 0 ? [] : ["--map-root-user"];
  const env = { ...process.env, ROCKPOOL_ISOLATED: "1", TMPDIR: "/tmp" };
  const args = [...user, "--mount", "--net", "sh", "-c", SETUP, "sh", ...command];
  return spawnSync("unshare", args, { env, stdio }).status ?? 1;
}

/** True inside the namespaces. Outside, runs this file in them, or reports it as skipped. */
export function isolate(): boolean {
  if (process.env["ROCKPOOL_ISOLATED"] === "1") return true;
  if (process.env["ROCKPOOL_REQUIRE_HOSTS"] === "1" || inNamespaces(["true"], "ignore") === 0) {
    const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
    process.exitCode = inNamespaces(command, "inherit");
  } else test("isolated tests", { skip: "they need unshare, ip and user namespaces" });
  return false;
}
