/**
 * `s3 key`: makes, lists and removes access keys of the S3 API in the file that the gateways of
 * this host read (`src/s3/keys.ts`).
 * @module
 */
import { existsSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isRockpoolError, RockpoolError } from "../../common/errors.ts";
import { S3Keys } from "../../conf/s3_keys.ts";
import { createKey, keyLine, parseKeys, withoutKey } from "../../s3/keys.ts";
import { lockFolderAt } from "../../world/folder_lock.ts";
import { makeFolder } from "../../world/folders.ts";
import { replaceFile } from "../../world/replace_file.ts";
import { UsageError } from "../core/arguments.ts";
import type { Command, CommandTable } from "../core/command.ts";
import { EXIT_OK, say } from "../core/console.ts";

const LOCKED_MS_MAX = 10_000;
const TRY_EVERY_MS = 20;

const readKeys = (path: string) => (existsSync(path) ? readFileSync(path, "utf8") : "");

/** Replaces the file in one step, so that a gateway never reads half of it. */
const writeKeys = (path: string, text: string) => replaceFile(path, text, 0o600);

/** @returns a function that releases the lock */
async function lock(path: string, signal: AbortSignal): Promise<() => void> {
  const deadlineMs = performance.now() + LOCKED_MS_MAX;
  for (; ; await sleep(TRY_EVERY_MS, undefined, { signal }))
    try {
      return lockFolderAt(`${path}.lock`, {
        subject: `The file of access keys ${path}`,
        remedy: "Wait for that command, or end it",
        onTakenOver: () => {}, // left by a command that was killed
      });
    } catch (error) {
      if (!isRockpoolError(error, "UNAVAILABLE") || performance.now() > deadlineMs) throw error;
    }
}

/** Lets one command at a time change the file, so that none undoes the change of another. */
async function change(
  path: string,
  signal: AbortSignal,
  act: (text: string) => string,
): Promise<string> {
  const { key } = S3Keys.s3KeysPath;
  makeFolder(
    dirname(path),
    `access keys (${key})`,
    `Set ${key} to a file that this user may write`,
  );
  const unlock = await lock(path, signal);
  try {
    return act(readKeys(path));
  } finally {
    unlock();
  }
}

const HEAD = "# access key, user, secret. Made by: rockpool s3 key add USER\n";

function add(path: string, text: string, user: string, id: string): string {
  if (parseKeys(text, path).has(id))
    throw new RockpoolError(
      "ALREADY_EXISTS",
      `There is an access key ${id} already`,
      "Name another one with --id, or remove it first",
    );
  const made = createKey(id, user);
  const before = text === "" ? HEAD : text.replace(/\n*$/, "\n");
  writeKeys(path, `${before}${keyLine(made)}`);
  return [
    `User ${user} can use the S3 API with:`,
    `  AWS_ACCESS_KEY_ID=${made.id}`,
    `  AWS_SECRET_ACCESS_KEY=${made.secret}`,
    `The secret is shown only now. It is in ${path}, which every host that serves S3 needs.`,
  ].join("\n");
}

function list(path: string, text: string): string {
  const keys = [...parseKeys(text, path).values()];
  if (keys.length === 0) return `There are no access keys in ${path}`;
  return ["ACCESS KEY\tUSER", ...keys.map(({ id, user }) => `${id}\t${user}`)].join("\n");
}

function remove(path: string, text: string, id: string): string {
  if (!parseKeys(text, path).has(id))
    throw new RockpoolError(
      "NOT_FOUND",
      `There is no access key ${id} in ${path}`,
      "See the keys with: rockpool s3 key list",
    );
  writeKeys(path, withoutKey(text, id));
  return `Access key ${id} was removed`;
}

const key: Command = {
  usage: "add <user> [--id <key>] | list | remove <key>",
  summary: "Makes, lists and removes access keys of the S3 API.",
  flags: [{ names: ["id"], value: "key", help: "the access key; by default the user's name" }],
  manual: {
    description: [
      "The S3 API checks the signature of each request with the secret of its access key, and acts as the key's user. A user may have several keys. Gateways read the file again when it changes.",
      "The file is rockpool.s3.keys.path, by default conf/s3-keys. Copy it to all hosts that serve S3, for example with `rockpool init copyDir`.",
    ],
    examples: [
      ["s3 key add ann", "makes access key ann for user ann, and prints its secret"],
      ["s3 key add ann --id ann-backup", "makes another key for the same user"],
      ["s3 key list", "lists keys and users, without secrets"],
      ["s3 key remove ann-backup", "removes a key; requests with it fail from now on"],
    ],
    seeAlso: ["init copyDir"],
  },
  argumentsMin: 1,
  argumentsMax: 2,
  async run(session, given) {
    const [action = "", name] = given.positional;
    const path = session.configuration.get(S3Keys.s3KeysPath);
    const { signal } = session.console;
    const act = () => {
      if (action === "list" && name === undefined) return list(path, readKeys(path));
      if (action === "add" && name !== undefined)
        return change(path, signal, (text) => add(path, text, name, given.value("id") ?? name));
      if (action === "remove" && name !== undefined)
        return change(path, signal, (text) => remove(path, text, name));
      throw new UsageError(
        `"${given.positional.join(" ")}" is none of add <user>, list, remove <key>`,
      );
    };
    await say(session.console, await act());
    return EXIT_OK;
  },
};

export const S3_COMMANDS: CommandTable = { key };
