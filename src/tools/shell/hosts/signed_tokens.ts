/**
 * `token sign` and `token link`: tokens and links for edge clients, made with the cluster's secret.
 * They ask no master, and nothing is stored.
 * @module
 */
import { readFileSync } from "node:fs";
import { messageOf, RockpoolError } from "../../../base/common/errors.ts";
import { type Path, parsePath } from "../../../base/common/path.ts";
import { parseSizeBytes } from "../../../base/common/units.ts";
import { masterWebAddresses } from "../../../base/conf/cluster.ts";
import { EdgeKeys } from "../../../base/conf/edge_keys.ts";
import { formatHostPort } from "../../../base/conf/key_spec.ts";
import { dialTls } from "../../../base/conf/security_keys.ts";
import { FILES_PATH } from "../../../front_ends/edge/frame.ts";
import {
  requireUserName,
  secretOf,
  signToken,
  type TokenClaims,
} from "../../../front_ends/edge/tokens.ts";
import type { Command } from "../core/command.ts";
import { countOf } from "../core/command.ts";
import { EXIT_OK, say } from "../core/console.ts";
import type { Session } from "../core/session.ts";
import { lifeOf } from "./login.ts";

type Given = Parameters<Command["run"]>[1];

const MINUTE_MS = 60_000;
const COMMON_FLAGS = [
  { names: ["secret"], value: "FILE", help: "default: rockpool.edge.secret.path" },
  { names: ["minutes"], value: "N", help: "it expires after this time; default: 60" },
  { names: ["days"], value: "N", help: "the same in days" },
];

function lifeMsOf(given: Given): number {
  const [minutes, days] = [given.value("minutes"), given.value("days")];
  if (days !== undefined && minutes === undefined) return lifeOf(days);
  const count = countOf(minutes ?? "60", "--minutes");
  if (days === undefined && count > 0) return count * MINUTE_MS;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    "The time of validity is 0, or given twice",
    "Give either --minutes or --days, with a number from 1 on",
  );
}

function secretIn({ configuration }: Session, given: Given): Uint8Array {
  const { key } = EdgeKeys.edgeSecretPath;
  const path = given.value("secret") ?? configuration.get(EdgeKeys.edgeSecretPath);
  const missing = (why: string) =>
    new RockpoolError(
      "FAILED_PRECONDITION",
      `Signing needs the cluster's secret: ${why}`,
      `Give --secret FILE, with the file that masters and workers have as ${key}`,
    );
  if (path === null) throw missing("none is configured here");
  try {
    return secretOf(readFileSync(path), path);
  } catch (error) {
    throw missing(messageOf(error));
  }
}

function signed(session: Session, given: Given, claims: Omit<TokenClaims, "expiresMs">): string {
  requireUserName(claims.user);
  return signToken(
    { ...claims, expiresMs: Date.now() + lifeMsOf(given) },
    secretIn(session, given),
  );
}

/** Refuses what parsing would drop, so that an empty variable in `/users/$ID` widens no token. */
function exactPath(given: string): Path {
  const path = parsePath(given);
  if (path === given) return path;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `The path "${given}" has an empty name or "."`,
    `If you mean ${path}, write that`,
  );
}

function writeBytesMaxOf(text: string): number {
  const bytes = parseSizeBytes(text);
  if (bytes !== null && bytes >= 0) return bytes;
  throw new RockpoolError("INVALID_ARGUMENT", `"${text}" is no size`, "Write one such as 10MB");
}

export const sign: Command = {
  usage:
    "<user> [--read] [--folder PATH] [--write-max SIZE] [--minutes N] [--days N] [--secret FILE]",
  summary: "Signs a token that expires, and may be limited to a folder.",
  flags: [
    { names: ["read"], help: "the token only allows reading" },
    {
      names: ["folder"],
      value: "PATH",
      help: "the token works only below it, and only for edge clients",
    },
    {
      names: ["write-max"],
      value: "SIZE",
      help: "its longest upload; it then works only for edge clients",
    },
    ...COMMON_FLAGS,
  ],
  manual: {
    description: [
      "It is signed with the secret in rockpool.edge.secret.path. The cluster does not store it, so only a new secret ends it early. The permissions of the user still apply.",
    ],
    examples: [
      ["token sign site --read --folder /data/site --days 90", "prints a token for a Worker"],
    ],
    seeAlso: ["token link", "token add"],
  },
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    const [user = ""] = given.positional;
    const [folder, size] = [given.value("folder"), given.value("write-max")];
    const claims = {
      ...{ user, canWrite: !given.has("read") },
      ...(folder !== undefined && { scope: { kind: "folder", path: exactPath(folder) } as const }),
      ...(size !== undefined && { writeBytesMax: writeBytesMaxOf(size) }),
    };
    await say(session.console, signed(session, given, claims));
    return EXIT_OK;
  },
};

function baseOf({ configuration }: Session, given: string | undefined): string {
  const [master] = masterWebAddresses(configuration);
  const scheme = dialTls(configuration) === undefined ? "http" : "https";
  const base = given ?? (master && `${scheme}://${formatHostPort(master)}`) ?? "";
  if (/^https?:\/\/[^/]/.test(base)) return base.replace(/(\/edge)?\/?$/, "");
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    "The link needs the URL of a master, a worker or their proxy",
    "Give it as --url https://HOST:PORT",
  );
}

export const link: Command = {
  usage: "<user> <path> [--url URL] [--minutes N] [--days N] [--secret FILE]",
  summary: "Signs a link by which anybody can read one file until it expires.",
  flags: [
    {
      names: ["url"],
      value: "URL",
      help: "of a master, a worker or a proxy; default: the first master",
    },
    ...COMMON_FLAGS,
  ],
  manual: {
    description: [
      "The link gives the file that is at this path when it is used, if the user may read it then. It is signed with the secret in rockpool.edge.secret.path.",
    ],
    examples: [["token link ann /data/report.pdf --days 7", "prints a link for a week"]],
    seeAlso: ["token sign"],
  },
  argumentsMin: 2,
  argumentsMax: 2,
  async run(session, given) {
    const [user = "", file = ""] = given.positional;
    const path = exactPath(file);
    const token = signed(session, given, { user, canWrite: false, scope: { kind: "file", path } });
    const encoded = path.split("/").map(encodeURIComponent).join("/");
    const base = baseOf(session, given.value("url"));
    await say(session.console, `${base}${FILES_PATH}${encoded}?token=${token}`);
    return EXIT_OK;
  },
};
