/**
 * Runs the command line against a local cluster, in a process of its own.
 * @module
 */
import { spawn } from "node:child_process";
import { clientConfDir } from "./cluster_files.ts";
import type { LocalCluster } from "./plan.ts";

export type CommandResult = {
  /** Null when a signal has ended it. */
  readonly exitCode: number | null;
  readonly stdout: string;
  /** Standard output and standard error, interleaved. */
  readonly output: string;
};

export function runClusterCommand(
  { dir }: LocalCluster,
  cliScript: string,
  words: readonly string[],
  { detached = false } = {},
): Promise<CommandResult> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [cliScript, ...words], {
      env: { ...process.env, ALLUXIO_CONF_DIR: clientConfDir(dir) },
      detached,
      stdio: ["ignore", "pipe", "pipe"],
    });
    let stdout = "";
    let output = "";
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      stdout += text;
      output += text;
    });
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      output += text;
    });
    child.on("error", reject);
    child.on("close", (exitCode) => resolve({ exitCode, stdout, output }));
  });
}
