/**
 * Runs a command on many hosts, a limited number at a time. Prints one line for each host, and the
 * errors at the end.
 * @module
 */
import { mapLimited } from "../../base/world/concurrency.ts";
import type { HostResult, HostRunner } from "./host_runner.ts";
import { type HostEntry, hostKey } from "./hosts_file.ts";

/** Maximum number of hosts at a time; each needs one ssh process here. */
const HOSTS_AT_ONCE = 32;
/** Maximum number of output lines of a failed host in the summary. */
const DETAIL_LINES = 12;
const LINE_CHARACTERS_MAX = 300;

export type HostOutcome = {
  readonly entry: HostEntry;
  readonly result: HostResult;
  readonly isOk: boolean;
  /** The result in one line. */
  readonly line: string;
};

function linesOf(text: string): readonly string[] {
  return text
    .split("\n")
    .map((line) => line.trimEnd())
    .filter((line) => line !== "");
}

/**
 * The most informative line: why the host was not reached, a verdict such as "[ OK ]", or the last
 * line.
 */
export function summaryLine({ exitCode, stdout, stderr, trouble }: HostResult): string {
  if (trouble !== null) return `[ FAILED ] not done: ${trouble}`;
  const said = linesOf(stdout);
  const verdict = said.find((line) => /^\[ (OK|FAILED) \]/.test(line));
  const last = exitCode === 0 ? said.at(-1) : (said.at(-1) ?? linesOf(stderr).at(-1));
  const line = verdict ?? last ?? (exitCode === 0 ? "done" : `ended with exit code ${exitCode}`);
  const isMarked = exitCode === 0 || verdict !== undefined;
  return (isMarked ? line : `[ FAILED ] ${line}`).slice(0, LINE_CHARACTERS_MAX);
}

export type GroupRun = {
  readonly runner: HostRunner;
  readonly hosts: readonly HostEntry[];
  /** The words of the command for each host. */
  readonly words: readonly string[];
  /** Time limit for each host; by default that of {@link HostRunner}. */
  readonly timeoutMs?: number;
  /** Called with a line as soon as a host is done. */
  readonly say: (line: string) => Promise<void>;
};

export async function runOnHosts(run: GroupRun): Promise<readonly HostOutcome[]> {
  return mapLimited(run.hosts, HOSTS_AT_ONCE, async (entry) => {
    const { timeoutMs } = run;
    const result = await run.runner.run(
      entry,
      run.words,
      timeoutMs === undefined ? {} : { timeoutMs },
    );
    const isOk = result.exitCode === 0 && result.trouble === null;
    const line = summaryLine(result);
    await run.say(`${hostKey(entry)}: ${line}`);
    return { entry, result, isOk, line };
  });
}

/** A summary of the hosts that failed; no lines when none did. */
export function failureLines(outcomes: readonly HostOutcome[]): readonly string[] {
  const failed = outcomes.filter(({ isOk }) => !isOk);
  if (failed.length === 0) return [];
  const names = [...new Set(failed.map(({ entry }) => hostKey(entry)))];
  const details = failed.flatMap(({ entry, result, line }) => {
    const said = [...linesOf(result.stdout), ...linesOf(result.stderr)].filter(
      (one) => one !== line,
    );
    const shown = said.slice(-DETAIL_LINES);
    return shown.length === 0 ? [] : [`  ${hostKey(entry)}:`, ...shown.map((one) => `    ${one}`)];
  });
  return [
    `Failed on ${names.length} of ${hostCount(outcomes)} hosts: ${names.join(", ")}`,
    ...details,
  ];
}

function hostCount(outcomes: readonly HostOutcome[]): number {
  return new Set(outcomes.map(({ entry }) => hostKey(entry))).size;
}
