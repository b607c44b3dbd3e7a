/**
 * `token`: makes, lists and removes tokens by which users and programs log in.
 *
 * The cluster keeps them in its journal. While no master runs, they go to a file, which the daemons
 * of each host read (`src/front_ends/edge/tokens.ts`).
 * @module
 */
import { randomBytes } from "node:crypto";
import { accessSync, constants, existsSync } from "node:fs";
import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { EdgeKeys } from "../../../base/conf/edge_keys.ts";
import { formatHostPort } from "../../../base/conf/key_spec.ts";
import { dialTls } from "../../../base/conf/security_keys.ts";
import { parseTokens, requireUserName, tokensWithout } from "../../../front_ends/edge/tokens.ts";
import { type Command, type CommandTable, errorText } from "../core/command.ts";
import { EXIT_OK, forReader, say } from "../core/console.ts";
import { askMasters } from "../core/master_probe.ts";
import type { Session } from "../core/session.ts";
import { lifeOf, login, logout } from "./login.ts";
import { changeSecrets, readSecrets } from "./secrets_file.ts";
import { link, sign } from "./signed_tokens.ts";

const TOKEN_BYTES = 24;
const TIMEOUT_MS = 10_000;
const ID = /^[0-9a-f]{12}$/;
const HEAD = "# user, read or write, token. Made by: rockpool token add USER\n";

function fileOf(session: Session): { readonly path: string; readonly text: string } {
  const path = session.configuration.get(EdgeKeys.edgeTokensPath);
  const text = readSecrets(path);
  parseTokens(text, path); // so that no command builds on a broken file
  return { path, text };
}

/** As `fileOf`; without its text when it is somebody else's, who may read it alone. */
function fileIfReadable(session: Session): { readonly path: string; readonly text: string } {
  const path = session.configuration.get(EdgeKeys.edgeTokensPath);
  try {
    if (existsSync(path)) accessSync(path, constants.R_OK);
  } catch {
    return { path, text: "" };
  }
  return fileOf(session);
}

function change(session: Session, changed: (text: string) => string): Promise<void> {
  const { key } = EdgeKeys.edgeTokensPath;
  const { path } = fileOf(session);
  return changeSecrets({ path, content: "tokens", key }, session.console.signal, changed);
}

/** Whether the cluster runs and can keep tokens itself. */
async function hasCluster(session: Session): Promise<boolean> {
  const tls = dialTls(session.configuration);
  const masters = (await session.masterAddresses()).map(formatHostPort);
  const seen = await askMasters(masters, tls);
  // Without a leader, one that was elected meanwhile answers.
  return seen.some(({ leads, text }) => leads || /standby/.test(text));
}

/** Passes the change to the cluster. */
async function inCluster<T>(
  session: Session,
  work: (tokens: Awaited<ReturnType<Session["files"]>>["tokens"]) => Promise<T>,
): Promise<T> {
  session.limitTimeout(TIMEOUT_MS);
  return work((await session.files()).tokens);
}

async function addToFile(session: Session, user: string, isReadOnly: boolean): Promise<string> {
  const token = randomBytes(TOKEN_BYTES).toString("hex");
  const line = `${user} ${isReadOnly ? "read" : "write"} ${token}\n`;
  await change(session, (text) => `${text === "" ? HEAD : text.replace(/\n*$/, "\n")}${line}`);
  return token;
}

const add: Command = {
  usage: "<user> [--read] [--days N] [--label TEXT] [--file]",
  summary: "Makes a token, by which its holder acts as a user.",
  flags: [
    { names: ["read"], help: "the token only allows reading" },
    { names: ["days"], value: "N", help: "the token ends after this time; default: never" },
    { names: ["label"], value: "TEXT", help: "what the token is for, as `token list` shows it" },
    { names: ["file"], help: "put it into the file of this host, not into the cluster" },
  ],
  manual: {
    description: [
      "Browsers and programs log in with it on the web ports, edge clients at the gateway, and users on the RPC ports. The web pages take tokens of administrators: of the user who runs the masters, and of members of the supergroup.",
      "The cluster keeps the token: all its hosts accept it at once, and only its hash is stored. With --file, and while no master runs, it is put into rockpool.edge.tokens.path, by default conf/tokens. Put the same file on all hosts then, for example with `rockpool init copyDir`. It is read again when it changes.",
    ],
    examples: [
      ["token add ann", "prints a token for user ann"],
      ["token add reports --read --days 90", "prints one that changes nothing, for three months"],
    ],
    seeAlso: ["token remove", "token login", "init copyDir"],
  },
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    const [user = ""] = given.positional;
    const isReadOnly = given.has("read");
    const days = given.value("days");
    const label = given.value("label") ?? "";
    const options = {
      ...{ isReadOnly, label },
      ...(days === undefined ? {} : { lifeMs: lifeOf(days) }),
    };
    requireUserName(user);
    const isInFile = given.has("file") || !(await hasCluster(session));
    const made = isInFile ? null : await inCluster(session, (tokens) => tokens.add(user, options));
    if (made === null && days !== undefined)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        "A token in a file has no end",
        "Leave out --days, or start the cluster, which keeps tokens itself",
      );
    await say(session.console, made ?? (await addToFile(session, user, isReadOnly)));
    if (made === null && !given.has("file"))
      session.console.err(
        `No master answers, so the token is in ${fileOf(session).path}: bring it to all hosts\n`,
      );
    return EXIT_OK;
  },
};

const list: Command = {
  usage: "",
  summary: "Lists whose tokens there are, without the tokens.",
  flags: [],
  manual: {
    description: [
      "Columns: user, read or write, id, end, and what the token is for. Tokens in the file of this host have no id. Administrators see the tokens of all users.",
    ],
    examples: [["token list", "shows a token on each line, and whether it may write"]],
    seeAlso: ["token add", "token remove"],
  },
  argumentsMin: 0,
  argumentsMax: 0,
  async run(session) {
    const { path, text } = fileIfReadable(session);
    const right = (canWrite: boolean) => (canWrite ? "write" : "read");
    const inFile = [...parseTokens(text, path).values()].map(
      ({ user, canWrite }) => `${user}\t${right(canWrite)}`,
    );
    const known = (await hasCluster(session))
      ? await inCluster(session, (tokens) => tokens.list())
      : null;
    const lines = (known ?? []).map(({ user, canWrite, id, endsMs, label }) => {
      const end = endsMs === undefined ? "-" : new Date(endsMs).toISOString().slice(0, 10);
      const fields = [user, right(canWrite), id, end, label];
      return fields
        .map((one) => forReader(session.console, one))
        .join("\t")
        .trimEnd();
    });
    const all = [...inFile, ...lines];
    if (known === null)
      session.console.err(`No master answers: only the tokens in ${path} are listed\n`);
    await say(session.console, all.length === 0 ? `${path} has no tokens` : all.join("\n"));
    return EXIT_OK;
  },
};

/** @returns whether the file had tokens of this user */
async function removeFromFile(session: Session, user: string): Promise<boolean> {
  const { text } = fileIfReadable(session);
  if (tokensWithout(text, user) === text) return false;
  await change(session, (now) => tokensWithout(now, user));
  return true;
}

const remove: Command = {
  usage: "<user>|<id> [--file]",
  summary: "Removes all tokens of a user, or the one with an id.",
  flags: [{ names: ["file"], help: "only from the file of this host, not from the cluster" }],
  manual: {
    description: [
      "Masters refuse them at once, and workers within seconds; users who are logged in with them are logged out. A token in a file ends on each host that has the changed file. Connections of edge clients that exist are not closed.",
    ],
    examples: [
      ["token remove ann", "ann needs a new token"],
      ["token remove 3f9a0c51d2e7", "ends one token, which `token list` shows by this id"],
    ],
    seeAlso: ["token add", "token list", "init copyDir"],
  },
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    const [name = ""] = given.positional;
    const { path } = fileIfReadable(session);
    const wasInFile = await removeFromFile(session, name);
    if (wasInFile) await say(session.console, `The tokens of ${name} are removed from ${path}`);
    const count = given.has("file") ? 0 : await removeFromCluster(session, name, wasInFile);
    if (count > 0) await say(session.console, `${count} of the cluster's tokens ended`);
    if (count > 0 || wasInFile) return EXIT_OK;
    throw new RockpoolError(
      "NOT_FOUND",
      `There is no token of a user or with an id ${name}, neither in ${path} nor in the cluster`,
      "See who has one with: rockpool token list",
    );
  },
};

/** @throws RockpoolError UNAVAILABLE when tokens may remain, because no master answers */
async function removeFromCluster(
  session: Session,
  name: string,
  wasInFile: boolean,
): Promise<number> {
  try {
    return await inCluster(session, async (tokens) =>
      ID.test(name) && (await tokens.remove(name)) ? 1 : tokens.removeOf(name),
    );
  } catch (error) {
    if (!isRockpoolError(error, "UNAVAILABLE") || !wasInFile) throw error;
    throw new RockpoolError(
      "UNAVAILABLE",
      `The cluster may have more tokens of ${name}, which are still valid: ${errorText(error)}`,
      "Repeat the command when a master answers",
    );
  }
}

export const TOKEN_COMMANDS: CommandTable = { add, list, remove, sign, link, login, logout };
