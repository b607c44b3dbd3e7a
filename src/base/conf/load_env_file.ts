/**
 * Evaluates alluxio-env.sh: returns the environment after bash has sourced it, as Alluxio's scripts
 * do.
 *
 * A file that contains only `NAME=value` lines with plain values is read without bash, which is
 * faster. Every command starts here. The file's output is ignored; errors from bash are returned.
 * @module
 */
import { spawnSync } from "node:child_process";
import { requireDecoded } from "../common/decode_text.ts";
import { codeOf, RockpoolError } from "../common/errors.ts";
import type { Variables } from "./environment.ts";

export type EnvFile = {
  readonly variables: Variables;
  /** Errors from bash about lines that failed, with line numbers. */
  readonly complaints: readonly string[];
};

export type EnvFileOptions = {
  readonly path: string;
  readonly bytes: Uint8Array;
  readonly text: string;
  readonly variables: Variables;
  /**
   * Variables that the file may use although they are not set: ALLUXIO_HOME and ALLUXIO_CONF_DIR.
   */
  readonly known: Variables;
};

const TIMEOUT_MS = 10_000;
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;
const PLAIN =
  /^[ \t]*(?:(export[ \t]+)?([A-Za-z_]\w*)=([\w./:,@%+=-]*|"[^"$`\\]*"|'[^']*')[ \t]*(?:[ \t]#.*)?|#.*)?$/;
/** A `#` before a quotation mark may be within a quoted value. */
const COMMENT = /^\s*#.*|\s#[^"']*$/s;

/** Null when any line is more than a plain assignment. */
function readPlain(text: string, variables: Variables): Variables | null {
  const found: Record<string, string | undefined> = { ...variables };
  for (const line of text.split("\n")) {
    const match = PLAIN.exec(line);
    if (match === null) return null;
    const [, exported, name = "", value = ""] = match;
    if (exported !== undefined || name in found || /^(ALLUXIO|ROCKPOOL)_/.test(name))
      found[name] = value.replace(/^(["'])(.*)\1$/, "$2");
  }
  return found;
}

/**
 * `$1` is the file's text if it had to be changed for bash. It is common and harmless that the last
 * command fails, so after a failure bash checks the syntax separately. The script is a single line,
 * so that bash counts the lines of the file correctly.
 */
const SCRIPT = [
  '{ if [ -z "$1" ]; then . "$0"; else eval "$1"; fi; } >/dev/null 3>&-',
  '[ $? = 0 ] || if [ -z "$1" ]; then "$BASH" -n "$0"; else "$BASH" -nc "$1" "$0"; fi 2>/dev/null || exit 2',
  `for name in $(compgen -A arrayvar -X '!ALLUXIO_*JAVA_OPTS'); do echo "$0: $name has no effect: it is an array, and must be a text" >&2; done`,
  `export "\${!ALLUXIO_@}" "\${!ROCKPOOL_@}" >/dev/null`,
  'printf "sourced\\0" >&3',
  "exec /usr/bin/env -0 >&3",
].join("; ");

/** A text that bash evaluates has no BASH_SOURCE, by which scripts find their neighbours. */
function withOwnPath(text: string): string {
  return text.replace(/(?<=\$\{?)BASH_SOURCE\b(\[0\])?(?!\[)/g, "0");
}

function failure(path: string, why: string): RockpoolError {
  return new RockpoolError(
    "INVALID_ARGUMENT",
    `${path} cannot be read: ${why}`,
    `Try \`bash ${path}\`, or set properties in alluxio-site.properties instead`,
  );
}

/**
 * The errors from bash, without the lines in which it repeats parts of the file, since those may
 * contain secrets.
 */
function complaintsIn(stderr: string, path: string): string[] {
  const start = `${path}: `;
  return stderr
    .split("\n")
    .filter((line) => line.startsWith(start) && !/: `.*'$/.test(line))
    .map((line) => line.slice(start.length));
}

function variablesIn(output: string): Record<string, string> {
  const pairs = output.split("\0").map((pair) => {
    const at = pair.indexOf("=");
    return [pair.slice(0, Math.max(at, 0)), pair.slice(at + 1)] as const;
  });
  return Object.fromEntries(pairs.filter(([name]) => /^\w+$/.test(name)));
}

/**
 * @throws RockpoolError INVALID_ARGUMENT when the file is not UTF-8, or bash is missing, cannot
 * parse the file, or was ended by it
 */
export function evaluateEnvFile(options: EnvFileOptions): EnvFile {
  const { path, variables, known } = options;
  const text = options.text.replace(/\r\n?/g, "\n");
  for (const [at, line] of text.split("\n").entries())
    requireDecoded(line.replace(COMMENT, ""), path, at + 1);
  const plain = readPlain(text, variables);
  if (plain !== null) return { variables: plain, complaints: [] };
  // Windows line ends would become parts of values.
  const isClean = Buffer.from(text).equals(options.bytes);
  const env = { ...known, ...variables };
  const { error, output, status, signal } = spawnSync(
    "bash",
    ["-c", SCRIPT, path, isClean ? "" : withOwnPath(text)],
    {
      env,
      stdio: ["ignore", "ignore", "pipe", "pipe"],
      encoding: "utf8",
      timeout: TIMEOUT_MS,
      maxBuffer: OUTPUT_BYTES_MAX,
    },
  );
  const code = codeOf(error);
  if (code === "ENOENT") throw failure(path, "it is a script, and there is no bash on the PATH");
  if (code === "ETIMEDOUT")
    throw failure(path, `bash has not ended it after ${TIMEOUT_MS / 1000} s`);
  const complaints = complaintsIn(output?.[2] ?? "", path);
  const [mark, ...rest] = (output?.[3] ?? "").split("\0");
  if (mark !== "sourced" || status !== 0) {
    const end = signal ?? `exit code ${status}`;
    throw failure(path, complaints.at(-1) ?? error?.message ?? `it ends the shell (${end})`);
  }
  const after = variablesIn(rest.join("\0"));
  for (const [name, value] of Object.entries(known))
    if (variables[name] === undefined && after[name] === value) delete after[name];
  return { variables: after, complaints };
}
