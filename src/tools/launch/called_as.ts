/**
 * Adapts hints to the way in which the command was called, since an installed package has no
 * `bin/alluxio` in the user's folder.
 * @module
 */
import { basename, delimiter, dirname, isAbsolute, relative } from "node:path";

export type Call = {
  /** `process.argv[1]`. */
  readonly script: string;
  readonly cwd: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Folder of the package. */
  readonly installation: string;
};

/**
 * The command to show instead of `bin/alluxio`; null to keep that, when a script of the
 * installation (npm's, a daemon's) was called.
 */
export function calledAs({ script, cwd, env, installation }: Call): string | null {
  const isPackage = installation.includes("node_modules");
  const name = basename(script);
  if (env["npm_command"] === "exec") return "npx alluxio";
  if (name !== "alluxio" && name !== "rockpool") return isPackage ? "npx alluxio" : null;
  const folder = dirname(script);
  if ((env["PATH"] ?? "").split(delimiter).includes(folder)) return name;
  const near = relative(cwd, script);
  return near.startsWith("..") || isAbsolute(near)
    ? script
    : near.includes("/")
      ? near
      : `./${near}`;
}

/** Replaces `bin/alluxio` in a hint by that command. */
export function asCalled(text: string, command: string | null): string {
  if (command === null) return text;
  return text.replace(/(?<![\w/.-])bin\/(?:alluxio|rockpool)(?= [a-z])/g, () => command);
}
