/**
 * Runs Rockpool's commands on the hosts of the cluster: directly on this host, and with the `ssh`
 * program on others.
 *
 * ssh never prompts on the terminal (BatchMode). Every run ends, if necessary by its time limit or
 * an abort. `run` never rejects because of a host: for an unreachable one, the result contains a
 * line with the reason and a remedy. As with Alluxio, the installation must have the same path on
 * every host.
 * @module
 */
import { type ChildProcess, spawn } from "node:child_process";
import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { hostname, networkInterfaces, userInfo } from "node:os";
import { dirname } from "node:path";
import { messageOf } from "../../base/common/errors.ts";
import { orTimeout } from "../../base/world/waiting.ts";
import { type HostEntry, parseHost } from "./hosts_file.ts";
import { afterArrival, remoteScript, sshOptions, sshTarget, sshTrouble } from "./remote_shell.ts";

export type HostResult = {
  /** 255 for a host that was not reached, as with ssh. */
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
  /**
   * Why the command did not run or was aborted, with a remedy, in one line; null when it ran to its
   * end.
   */
  readonly trouble: string | null;
};

export type HostRunnerOptions = {
  /** Path of bin/alluxio, which must be the same on every host. */
  readonly command: string;
  /**
   * Environment variables for the command on every host: ALLUXIO_HOME and similar ones that are set
   * here.
   */
  readonly variables: Readonly<Record<string, string>>;
  /** The words of ALLUXIO_SSH_OPTS. */
  readonly sshWords: readonly string[];
  readonly signal: AbortSignal;
};

export type RunOptions = {
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
};

/** Longer than the slowest command: a restart whose stop ends with SIGKILL. */
const RUN_WITHIN_MS = 240_000;
const OUTPUT_CHARACTERS_MAX = 1024 * 1024;
const RESOLVE_WITHIN_MS = 2000;
const KILL_AFTER_MS = 1000;
const EXIT_UNREACHED = 255;
const LOOPBACK = /^(localhost|127\.[\d.]+|::1)$/;

type Ended = {
  readonly exitCode: number | null;
  readonly stdout: string;
  readonly stderr: string;
  /** Why the program did not start, or was ended by this process. */
  readonly failure: string | null;
};

/** Keeps only the end of a long text. */
class Tail {
  #text = "";

  add(chunk: Buffer): void {
    this.#text = `${this.#text}${chunk.toString("utf8")}`.slice(-OUTPUT_CHARACTERS_MAX);
  }

  get text(): string {
    return this.#text;
  }
}

function endSoon(child: ChildProcess): void {
  child.kill("SIGTERM");
  setTimeout(() => child.kill("SIGKILL"), KILL_AFTER_MS).unref();
}

/** Runs a program to its end, and collects its output. Never rejects. */
export function runProgram(
  program: string,
  words: readonly string[],
  options: {
    readonly timeoutMs: number;
    readonly signals: readonly AbortSignal[];
    readonly env: NodeJS.ProcessEnv;
    readonly cwd?: string;
    /** The descriptor of a file that is the input of this program. */
    readonly input?: number;
  },
): Promise<Ended> {
  const { timeoutMs, signals, env, cwd, input } = options;
  return new Promise((resolve) => {
    const child = spawn(program, words, {
      stdio: [input ?? "ignore", "pipe", "pipe"],
      env,
      ...(cwd === undefined ? {} : { cwd }),
    });
    const [stdout, stderr] = [new Tail(), new Tail()];
    child.stdout?.on("data", (chunk: Buffer) => stdout.add(chunk));
    child.stderr?.on("data", (chunk: Buffer) => stderr.add(chunk));
    let failure: string | null = null;
    const giveUp = () => {
      failure = signals.some(({ aborted }) => aborted)
        ? "interrupted"
        : `no end after ${Math.round(timeoutMs / 1000)} s`;
      endSoon(child);
      // A child of the program may keep its output open; that is not awaited.
      setTimeout(done, 2 * KILL_AFTER_MS, null).unref();
    };
    const done = (exitCode: number | null) => {
      clearTimeout(timer);
      for (const signal of signals) signal.removeEventListener("abort", giveUp);
      resolve({ exitCode, stdout: stdout.text, stderr: stderr.text, failure });
    };
    child.once("error", (error) => {
      failure ??= messageOf(error);
      done(null);
    });
    child.once("close", done);
    const timer = setTimeout(giveUp, timeoutMs);
    for (const signal of signals) signal.addEventListener("abort", giveUp, { once: true });
    if (signals.some(({ aborted }) => aborted)) giveUp();
  });
}

function ownAddresses(): ReadonlySet<string> {
  const lists = Object.values(networkInterfaces());
  return new Set(lists.flatMap((list) => (list ?? []).map(({ address }) => address)));
}

async function addressesOf(host: string): Promise<readonly string[]> {
  if (isIP(host) !== 0) return [host];
  const found = lookup(host, { all: true }).catch(() => []); // ~/.ssh/config may have it
  return ((await orTimeout(found, RESOLVE_WITHIN_MS)) ?? []).map(({ address }) => address);
}

/**
 * Whether an entry is this machine and this user, so that ssh is not needed. A loopback name with a
 * port of sshd counts as a tunnel to another host.
 */
export async function isThisHost({ host, user, sshPort }: HostEntry): Promise<boolean> {
  if (user !== null && user !== userInfo().username) return false;
  if (LOOPBACK.test(host)) return sshPort === null;
  if (host === hostname()) return true;
  const addresses = await addressesOf(host);
  const own = ownAddresses();
  return addresses.some((address) =>
    LOOPBACK.test(address) ? sshPort === null : own.has(address),
  );
}

export class HostRunner {
  readonly #options: HostRunnerOptions;
  /** Cached results of {@link isThisHost}, which may query a name server. */
  readonly #isLocal = new Map<HostEntry, Promise<boolean>>();

  constructor(options: HostRunnerOptions) {
    this.#options = options;
  }

  /** The options for every ssh: ALLUXIO_SSH_OPTS, then our own. */
  get sshWords(): readonly string[] {
    return sshOptions(this.#options.sshWords);
  }

  get signal(): AbortSignal {
    return this.#options.signal;
  }

  isLocal(entry: HostEntry): Promise<boolean> {
    const known = this.#isLocal.get(entry) ?? isThisHost(entry);
    this.#isLocal.set(entry, known);
    return known;
  }

  /**
   * Runs `bin/alluxio WORDS…` on a host.
   * @param host an entry, or its text: `[user@]host[:port of sshd]`
   */
  async run(
    host: HostEntry | string,
    words: readonly string[],
    options: RunOptions = {},
  ): Promise<HostResult> {
    const entry = typeof host === "string" ? parseHost(host, "host") : host;
    if (await this.isLocal(entry)) return this.#runHere(words, options);
    const { command, variables } = this.#options;
    const moreFolders = [dirname(process.execPath)];
    return this.script(entry, remoteScript({ command, words, variables, moreFolders }), options);
  }

  /**
   * Runs a script from `remote_shell` on another host.
   * @param input the descriptor of a file that the script reads
   */
  async script(
    entry: HostEntry,
    script: string,
    options: RunOptions & { readonly input?: number } = {},
  ): Promise<HostResult> {
    const words = [...this.sshWords, "-T", ...sshTarget(entry), script];
    const ended = await runProgram("ssh", words, {
      ...this.#limits(options),
      ...(options.input === undefined ? {} : { input: options.input }),
    });
    if (ended.failure?.includes("ENOENT") === true)
      return unreached(ended, "there is no ssh program here (install OpenSSH's client)");
    const said = afterArrival(ended.stdout);
    if (ended.failure !== null) return unreached(ended, ended.failure);
    if (said === null) return unreached(ended, sshTrouble(entry.host, ended.stderr));
    if (ended.exitCode === null)
      return unreached(ended, "ssh was ended by a signal before the command was done");
    return { exitCode: ended.exitCode, stdout: said, stderr: ended.stderr, trouble: null };
  }

  async #runHere(words: readonly string[], options: RunOptions): Promise<HostResult> {
    const { command } = this.#options;
    const ended = await runProgram(process.execPath, [command, ...words], this.#limits(options));
    if (ended.failure !== null) return unreached(ended, ended.failure);
    const { exitCode, stdout, stderr } = ended;
    return { exitCode: exitCode ?? EXIT_UNREACHED, stdout, stderr, trouble: null };
  }

  #limits({ timeoutMs = RUN_WITHIN_MS, signal }: RunOptions) {
    const { variables, signal: own } = this.#options;
    return {
      timeoutMs,
      signals: signal === undefined ? [own] : [own, signal],
      env: { ...process.env, ...variables },
    };
  }
}

function unreached({ stdout, stderr }: Ended, trouble: string): HostResult {
  return { exitCode: EXIT_UNREACHED, stdout: afterArrival(stdout) ?? "", stderr, trouble };
}
