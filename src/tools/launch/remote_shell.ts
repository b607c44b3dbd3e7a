/**
 * Builds commands for ssh, and explains its errors. Pure.
 *
 * A login shell may print a greeting, and exit code 255 can come from ssh or from our commands. So
 * the remote script first prints a marker line: output before it is ignored, and without it the
 * host was not reached.
 * @module
 */
import { quote } from "../../base/common/quote.ts";
import type { HostEntry } from "./hosts_file.ts";

export const ARRIVED = "=== rockpool: arrived ===";

export type RemoteCommand = {
  /** Absolute path of the program. */
  readonly command: string;
  readonly words: readonly string[];
  readonly variables: Readonly<Record<string, string>>;
  /**
   * Folders to search after PATH, such as that of Node.js on this host, which may be the same
   * there.
   */
  readonly moreFolders: readonly string[];
};

/** Exit code of a shell when a program is not found. */
const NOT_FOUND = 127;

/** Builds a script that any login shell of the user can run as a single word. */
export function remoteScript({ command, words, variables, moreFolders }: RemoteCommand): string {
  const path = ['"$PATH"', ...moreFolders.map(quote)].join(":");
  const lines = [
    `echo ${quote(ARRIVED)}`,
    `PATH=${path}`,
    "export PATH",
    ...Object.entries(variables).map(([name, value]) => `export ${name}=${quote(value)}`),
    `if [ ! -x ${quote(command)} ]; then echo ${quote(`There is no program ${command}`)} >&2; exit ${NOT_FOUND}; fi`,
    `if ! command -v node >/dev/null 2>&1; then echo "Node.js (node) is not on the PATH of a command run by ssh" >&2; exit ${NOT_FOUND}; fi`,
    `exec ${[command, ...words].map(quote).join(" ")}`,
  ];
  return shellScript(lines);
}

/** Runs lines with /bin/sh, as one command that any login shell accepts. */
export function shellScript(lines: readonly string[]): string {
  return `exec /bin/sh -c ${quote(lines.join("; "))}`;
}

/**
 * Options for every ssh. The user's options come first, since ssh uses the first of several values.
 */
export function sshOptions(user: readonly string[]): readonly string[] {
  return [
    ...user,
    ...["-o", "BatchMode=yes", "-o", "ConnectTimeout=5"],
    // A connection to a host that hangs ends after about twenty seconds.
    ...["-o", "ServerAliveInterval=5", "-o", "ServerAliveCountMax=4"],
  ];
}

/** The arguments "user@host", preceded by the port. */
export function sshTarget({ host, user, sshPort }: HostEntry): readonly string[] {
  const port = sshPort === null ? [] : ["-p", String(sshPort)];
  return [...port, user === null ? host : `${user}@${host}`];
}

/** The host in the form that rsync needs in a remote path. */
export function rsyncHost({ host, user }: HostEntry): string {
  const bracketed = host.includes(":") ? `[${host}]` : host;
  return user === null ? bracketed : `${user}@${bracketed}`;
}

/** The output after the marker line; null when the script never ran. */
export function afterArrival(stdout: string): string | null {
  const at = stdout.indexOf(`${ARRIVED}\n`);
  return at < 0 ? null : stdout.slice(at + ARRIVED.length + 1);
}

const COMPLAINTS: readonly (readonly [RegExp, string, string])[] = [
  [
    /REMOTE HOST IDENTIFICATION HAS CHANGED/,
    "its host key is another one than ~/.ssh/known_hosts has",
    "if the host was reinstalled, remove the old key with ssh-keygen -R HOST and connect once by hand",
  ],
  [
    /Host key verification failed|No .* host key is known/,
    "its host key is not known here",
    "connect once by hand (ssh HOST), or add it with ssh-keyscan HOST >> ~/.ssh/known_hosts",
  ],
  [
    /Permission denied/,
    "it does not let this user in without a password",
    "put this user's public key into ~/.ssh/authorized_keys there (ssh-copy-id HOST)",
  ],
  [
    /Could not resolve hostname|Name or service not known/,
    "its name is not known",
    "correct the line in conf/masters or conf/workers, or make the name known (DNS, /etc/hosts)",
  ],
  [
    /Connection refused/,
    "nothing listens on its port of ssh",
    "start sshd there, or write the port after the host: HOST:2222",
  ],
  [
    /timed out|No route to host|Network is unreachable/,
    "it does not answer",
    "see whether the host is up and its port of ssh is open to this one",
  ],
  [
    /not responding|closed by remote host|Connection reset|Broken pipe/,
    "the connection was lost",
    "see whether the host is up",
  ],
];

/**
 * The reason why a host was not reached, with a remedy, in one line.
 * @param stderr the errors of ssh
 */
export function sshTrouble(host: string, stderr: string): string {
  const known = COMPLAINTS.find(([pattern]) => pattern.test(stderr));
  if (known !== undefined) return `${known[1]} (${known[2].replaceAll("HOST", host)})`;
  const last = stderr.trim().split("\n").at(-1)?.trim() ?? "";
  return last === "" ? "ssh ended without a word" : last;
}
