/**
 * `s3 key`: makes, lists and removes access keys of the S3 API in the file that the gateways of
 * this host read (`src/front_ends/s3/auth/keys.ts`).
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import { S3Keys } from "../../../base/conf/s3_keys.ts";
import { createKey, keyLine, parseKeys, withoutKey } from "../../../front_ends/s3/auth/keys.ts";
import { UsageError } from "../core/arguments.ts";
import type { Command, CommandTable } from "../core/command.ts";
import { EXIT_OK, say } from "../core/console.ts";
import { changeSecrets, readSecrets } from "./secrets_file.ts";

const HEAD = "# access key, user, secret. Made by: rockpool s3 key add USER\n";

type Change = (changed: (text: string) => string) => Promise<void>;

async function add(path: string, change: Change, user: string, id: string): Promise<string> {
  const made = createKey(id, user);
  await change((text) => {
    if (parseKeys(text, path).has(id))
      throw new RockpoolError(
        "ALREADY_EXISTS",
        `There is an access key ${id} already`,
        "Name another one with --id, or remove it first",
      );
    return `${text === "" ? HEAD : text.replace(/\n*$/, "\n")}${keyLine(made)}`;
  });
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

async function remove(path: string, change: Change, id: string): Promise<string> {
  await change((text) => {
    if (parseKeys(text, path).has(id)) return withoutKey(text, id);
    throw new RockpoolError(
      "NOT_FOUND",
      `There is no access key ${id} in ${path}`,
      "See the keys with: rockpool s3 key list",
    );
  });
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
    const file = { path, content: "access keys", key: S3Keys.s3KeysPath.key };
    const change: Change = (changed) => changeSecrets(file, session.console.signal, changed);
    const act = () => {
      if (action === "list" && name === undefined) return list(path, readSecrets(path));
      if (action === "add" && name !== undefined)
        return add(path, change, name, given.value("id") ?? name);
      if (action === "remove" && name !== undefined) return remove(path, change, name);
      throw new UsageError(
        `"${given.positional.join(" ")}" is none of add <user>, list, remove <key>`,
      );
    };
    await say(session.console, await act());
    return EXIT_OK;
  },
};

export const S3_COMMANDS: CommandTable = { key };
