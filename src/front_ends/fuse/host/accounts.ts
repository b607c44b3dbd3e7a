/**
 * Names and numbers of this host's users and groups. The cluster knows names, and the kernel
 * numbers.
 *
 * /etc/passwd and /etc/group are read at the start and again when they change. Accounts that are
 * not in them, such as those of a directory service, are asked of `getent`, once in a while.
 * @module
 */
import { execFile } from "node:child_process";
import { readFileSync, statSync } from "node:fs";
import { BoundedMap } from "../../../base/common/bounded_map.ts";

export type Database = "passwd" | "group";

/** The id that files show for a user or group whose name this host does not know. */
export const NOBODY = 65_534;

const LOOK_EVERY_MS = 5000;
const ASK_AGAIN_MS = 60_000;
const ASKED_MAX = 10_000;
const ASK_TIMEOUT_MS = 5000;

export type Account = { readonly name: string; readonly id: number };
type Asked = { readonly account: Promise<Account | null>; readonly askedMs: number };

/** Reads lines such as `name:x:1000:…`. */
export function parseAccounts(text: string): readonly Account[] {
  return text.split("\n").flatMap((line) => {
    const [name = "", , id = ""] = line.split(":");
    return name !== "" && /^\d+$/.test(id) ? [{ name, id: Number(id) }] : [];
  });
}

function getent(database: Database, key: string): Promise<Account | null> {
  return new Promise((resolve) => {
    // A key that begins with a dash would count as an option.
    const words = [database, "--", key];
    execFile("getent", words, { timeout: ASK_TIMEOUT_MS }, (error, text) =>
      resolve(error === null ? (parseAccounts(text)[0] ?? null) : null),
    );
  });
}

/** The accounts of one database. */
class Table {
  readonly #database: Database;
  readonly #path: string;
  readonly #own: Account | null;
  readonly #asked = new BoundedMap<string, Asked>(ASKED_MAX);
  #names = new Map<number, string>();
  #ids = new Map<string, number>();
  #lookedMs = Number.NEGATIVE_INFINITY;
  #modifiedMs = -1;

  /** @param own has this name in the cluster, whatever this host calls it */
  constructor(database: Database, own: Account | null = null) {
    this.#database = database;
    this.#own = own;
    this.#path = `/etc/${database}`;
  }

  #refresh(): void {
    const nowMs = performance.now();
    if (nowMs - this.#lookedMs < LOOK_EVERY_MS) return;
    this.#lookedMs = nowMs;
    const modifiedMs = statSync(this.#path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
    if (modifiedMs === this.#modifiedMs) return;
    this.#modifiedMs = modifiedMs;
    const accounts = modifiedMs === 0 ? [] : parseAccounts(readFileSync(this.#path, "utf8"));
    // The first line with a number names it.
    this.#names = new Map(accounts.toReversed().map(({ name, id }) => [id, name]));
    this.#ids = new Map(accounts.toReversed().map(({ name, id }) => [name, id]));
  }

  #ask(key: string): Promise<Account | null> {
    const nowMs = performance.now();
    const asked = this.#asked.get(key);
    if (asked !== undefined && nowMs - asked.askedMs < ASK_AGAIN_MS) return asked.account;
    const account = getent(this.#database, key);
    this.#asked.set(key, { account, askedMs: nowMs });
    return account;
  }

  /** The number as text when nobody has it. */
  async nameOf(id: number): Promise<string> {
    if (id === this.#own?.id) return this.#own.name;
    this.#refresh();
    return this.#names.get(id) ?? (await this.#ask(String(id)))?.name ?? String(id);
  }

  /** A number, or a promise of it when another program has to be asked. */
  idOf(name: string): number | Promise<number> {
    this.#refresh();
    const id = this.#ids.get(name);
    if (id !== undefined) return id;
    if (name === this.#own?.name) return this.#own.id;
    // An id that this mount has stored as text, because nobody had it.
    if (/^\d{1,10}$/.test(name) && Number(name) < 2 ** 32 - 1) return Number(name);
    if (name === "") return NOBODY;
    return this.#ask(name).then((account) => account?.id ?? NOBODY);
  }
}

export class Accounts {
  readonly users: Table;
  readonly groups = new Table("group");

  /** @param own a user whose name in the cluster differs from that on this host */
  constructor(own: Account | null = null) {
    this.users = new Table("passwd", own);
  }
}
