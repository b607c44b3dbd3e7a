/**
 * Finds mounts that have lost their process.
 * @module
 */
import { spawn } from "node:child_process";

/** The kernel refuses a dead mount at once. A live one may wait for its cluster. */
const REFUSED_WITHIN_MS = 2000;

/** Asks in another process, since the call cannot be cancelled. */
export function isDeadMount(folder: string): Promise<boolean> {
  return new Promise((resolve) => {
    const env = { ...process.env, LC_ALL: "C" };
    const child = spawn("stat", ["-f", folder], { env, stdio: ["ignore", "ignore", "pipe"] });
    let complaint = "";
    const finish = () => {
      clearTimeout(limit);
      child.stderr.destroy();
      child.kill("SIGKILL");
      child.unref();
      resolve(/not connected\n$/.test(complaint));
    };
    const limit = setTimeout(finish, REFUSED_WITHIN_MS);
    child.stderr.on("data", (text: Buffer) => {
      complaint += text.toString();
    });
    child.once("error", finish).once("close", finish);
  });
}
