/**
 * Names and numbers of the system's users and groups, which own the files of local under stores.
 * @module
 */
import { execFile } from "node:child_process";
import { codeOf } from "../../base/common/errors.ts";

/** Looks accounts up with `getent`, and remembers the answers. */
export class Accounts {
  readonly #names = new Map<string, Promise<string>>();

  /** The name of an account; its number when the system knows no name. */
  name(database: "passwd" | "group", id: number): Promise<string> {
    return this.#lookUp(database, String(id), 0, String(id));
  }

  /** The number of an account; null for an unknown name that is no number itself. */
  async id(database: "passwd" | "group", name: string): Promise<number | null> {
    if (!/^[A-Za-z0-9_][A-Za-z0-9_.@-]*$/.test(name)) return null;
    const id = await this.#lookUp(database, name, 2, /^\d{1,9}$/.test(name) ? name : "");
    return id === "" ? null : Number(id);
  }

  /** Sets owner and group if they exist on this machine and the system allows it. */
  async give(
    set: (uid: number, gid: number) => Promise<void>,
    owner: string,
    group: string,
  ): Promise<void> {
    const [uid, gid] = await Promise.all([this.id("passwd", owner), this.id("group", group)]);
    if (uid === null && gid === null) return;
    try {
      await set(uid ?? -1, gid ?? -1);
    } catch (error) {
      if (codeOf(error) !== "EPERM") throw error;
    }
  }

  #lookUp(database: string, key: string, field: number, otherwise: string): Promise<string> {
    const at = `${database} ${key} ${field}`;
    let answer = this.#names.get(at);
    if (answer === undefined) {
      answer = new Promise((resolve) => {
        execFile("getent", [database, key], { timeout: 5000 }, (error, output) => {
          const value = error === null ? output.split("\n")[0]?.split(":")[field] : undefined;
          resolve(value === undefined || value === "" ? otherwise : value);
        });
      });
      // Bounds memory. No site is expected to have more accounts in use.
      if (this.#names.size > 10_000) this.#names.clear();
      this.#names.set(at, answer);
    }
    return answer;
  }
}
