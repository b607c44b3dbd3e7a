/**
 * `login` and `logout`: a token of its own for this user on this host.
 * @module
 */

import { existsSync, readFileSync } from "node:fs";
import { hostname } from "node:os";
import { join, resolve } from "node:path";
import { text as textOf } from "node:stream/consumers";
import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { quote } from "../../../base/common/quote.ts";
import { dialTls } from "../../../base/conf/security_keys.ts";
import { makeFolder } from "../../../base/world/folders.ts";
import { loginTokenHash, loginTokenId } from "../../../base/world/login_token.ts";
import { replaceFile } from "../../../base/world/replace_file.ts";
import { isToken } from "../../../front_ends/edge/tokens.ts";
import { CA_FILE } from "../../../network/tls/certificates.ts";
import { type Command, countOf } from "../core/command.ts";
import { EXIT_OK, say } from "../core/console.ts";
import { isHostOfCluster, loginOf } from "../core/credentials.ts";
import { type SavedLogin, savedLogin, saveLogin } from "../core/saved_login.ts";
import type { Session } from "../core/session.ts";

const DAY_MS = 86_400_000;
const DAYS_MAX = 36_500;
const DEFAULT_DAYS = "90";
const TIMEOUT_MS = 10_000;

/** Parses the option --days. @throws RockpoolError INVALID_ARGUMENT */
export function lifeOf(days: string): number {
  const count = countOf(days, "--days");
  if (count >= 1 && count <= DAYS_MAX) return count * DAY_MS;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `Option --days is ${count}`,
    `Give a number from 1 to ${DAYS_MAX}`,
  );
}

/** @throws RockpoolError INVALID_ARGUMENT when nothing was given */
async function secretFrom({ console }: Session, user: string): Promise<string> {
  const given =
    console.ask !== null
      ? await console.ask(`Token or password of ${user}: `, true)
      : console.input === undefined
        ? ""
        : await textOf(console.input());
  const line = given.replace(/\r?\n$/, "");
  // Blanks around a token were copied by mistake; those of a password belong to it.
  const secret = isToken(line.trim()) ? line.trim() : line;
  if (secret.trim() !== "") return secret;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    "No token or password was given",
    "Type it when asked, or pass it on standard input. An administrator makes a token with: rockpool token add USER",
  );
}

function idOf({ token }: SavedLogin): string | null {
  const hash = loginTokenHash(token);
  return hash === null ? null : loginTokenId(hash);
}

/**
 * Writes the files that the classes in hadoop/ read: `ca.pem`, and `rockpool-login` with the line
 * `<user> <token>`.
 * @param tls this client's folder of certificates
 */
function exportLogin(folder: string, tls: string, { user, token }: SavedLogin): void {
  makeFolder(folder, "the login", "Name a folder that you may make with --export");
  const ca = join(tls, CA_FILE);
  if (existsSync(ca)) replaceFile(join(folder, CA_FILE), readFileSync(ca, "utf8"), 0o644);
  replaceFile(join(folder, "rockpool-login"), `${user} ${token}\n`, 0o600);
}

/** Without TLS, a new token would cross the network in clear. So the given one is kept. */
async function keepToken(session: Session, given: SavedLogin): Promise<number> {
  await (await session.files()).tokens.list();
  saveLogin(session.configuration, given);
  await say(session.console, `Logged in as ${given.user}, as long as this token is valid`);
  return EXIT_OK;
}

export const login: Command = {
  usage: "[<user>] [--days N] [--export <folder>]",
  summary: "Logs this user in on this host, with a token from an administrator or a password.",
  flags: [
    { names: ["days"], value: "N", help: `ends the login; default: ${DEFAULT_DAYS}` },
    {
      names: ["export"],
      value: "folder",
      help: "write the login there, for Hadoop, Spark and Hive",
    },
  ],
  manual: {
    description: [
      "Asks for the token, or for the password where the cluster has an LDAP directory, or reads it from standard input. With TLS, the cluster then makes a token for this host; without, the given one stays in use. It is kept in ~/.rockpool/logins, which only you can read.",
      "Commands on hosts of the cluster need no login, since they can read its key.",
      "With --export, the login and ca.pem go to a folder instead. Alluxio's Java client reads them from the folder in ROCKPOOL_SECURITY_DIR or -Drockpool.security.dir.",
    ],
    examples: [
      ["login", "asks for your token or password"],
      ["login ann --days 7", "logs in as ann, for a week"],
      ["login ann --export ann-login", "makes a login for the Spark jobs of ann"],
    ],
    seeAlso: ["token logout", "token add"],
  },
  argumentsMin: 0,
  argumentsMax: 1,
  async run(session, given) {
    const { configuration, console } = session;
    const tls = dialTls(configuration);
    const exported = given.value("export");
    if (exported !== undefined && tls === undefined)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        "Java clients log in only with TLS",
        "Set alluxio.network.tls.enabled=true, or list their hosts in rockpool.security.trusted.hosts",
      );
    const lifeMs = lifeOf(given.value("days") ?? DEFAULT_DAYS);
    const user = given.positional[0] ?? loginOf(configuration).user;
    const isHost = isHostOfCluster(configuration);
    const secret = isHost ? "" : await secretFrom(session, user);
    session.limitTimeout(TIMEOUT_MS);
    session.logInAs({ user, token: secret });
    const label = `${exported === undefined ? "login" : "exported"} on ${hostname()}`.slice(0, 100);
    if (tls === undefined && !isHost) return keepToken(session, { user, token: secret });
    const { tokens } = await session.files();
    const token = await tokens.add(user, { label, lifeMs });
    const end = new Date(Date.now() + lifeMs).toISOString().slice(0, 10);
    if (exported !== undefined && tls !== undefined) {
      const folder = resolve(console.cwd, exported);
      exportLogin(folder, tls, { user, token });
      await say(
        console,
        `Java clients log in as ${user} until ${end} with: export ROCKPOOL_SECURITY_DIR=${quote(folder)}`,
      );
      return EXIT_OK;
    }
    const earlier = savedLogin(configuration);
    saveLogin(configuration, { user, token });
    await say(console, `Logged in as ${user} until ${end}`);
    // A mount or a program may still use that token, so it is not removed.
    const id = earlier === null ? null : idOf(earlier);
    // Users see only their own tokens, and the login is done even if the list fails.
    const own =
      id !== null && earlier?.user === user ? await tokens.list().catch(() => null) : null;
    if (id !== null && (own?.some((one) => one.id === id) ?? true))
      console.err(`The earlier login stays valid. To end it: rockpool token remove ${id}\n`);
    return EXIT_OK;
  },
};

export const logout: Command = {
  usage: "",
  summary: "Ends the login of this user on this host.",
  flags: [],
  manual: {
    description: ["The cluster removes the token that `rockpool login` got."],
    examples: [["logout", "commands need a new login"]],
    seeAlso: ["token login", "token remove"],
  },
  argumentsMin: 0,
  argumentsMax: 0,
  async run(session) {
    const { configuration, console } = session;
    const saved = savedLogin(configuration);
    const id = saved === null ? null : idOf(saved);
    if (saved === null || id === null) {
      await say(console, "You are not logged in");
      return EXIT_OK;
    }
    session.limitTimeout(TIMEOUT_MS);
    session.logInAs(saved);
    try {
      await (await session.files()).tokens.remove(id);
    } catch (error) {
      // Without a valid token, there is nothing left to end.
      if (!isRockpoolError(error, "UNAUTHENTICATED")) {
        saveLogin(configuration, null);
        throw new RockpoolError(
          "UNAVAILABLE",
          `You are logged out here, but the cluster did not answer, and its token ${id} is still valid`,
          `Let an administrator end it: rockpool token remove ${id}`,
          { cause: error },
        );
      }
    }
    saveLogin(configuration, null);
    await say(console, `${saved.user} is logged out`);
    return EXIT_OK;
  },
};
