/**
 * Users who must log in read files while their rights change. An open gets exactly the rights of
 * its moment. A status that a user has kept, with or without a read grant, reads nothing 10 s after
 * a permission was revoked, or 15 s after a token was, and is of no use to another user.
 * @module
 */
import assert from "node:assert/strict";
import { basename, dirname } from "node:path/posix";
import { setTimeout as sleep } from "node:timers/promises";
import { parsePath } from "../../../../src/base/common/path.ts";
import type { FileStatus, FileSystem } from "../../../../src/client/file_system.ts";
import type { Session } from "../../../../src/client/session/session.ts";
import { type Content, contentOf } from "../contract/content.ts";
import { ROOT } from "../contract/history.ts";
import { list } from "../front_ends/client.ts";
import type { Kernel } from "../front_ends/kernel.ts";
import {
  type Context,
  outcomeOf,
  Remote,
  type Steps,
  type Workload,
  withFault,
} from "./workload.ts";

/** The bounds of SECURITY.md and of the guide, which must not follow the product's constants. */
const PERMISSION_MS = 10_000;
const TOKEN_MS = 15_000;
const POLL_MS = 2400;

const DIRECTORY = `${ROOT}/team/data`;
const FILES = ["a", "b", "c"].map((name) => `${DIRECTORY}/${name}`);
const VAULT = `${ROOT}/vault`;
const REFUSALS = /PERMISSION_DENIED|EACCES/;

type Program = { readonly files: FileSystem; readonly session: Session; readonly kernel: Kernel };
/** Gives ann alone the right to read or pass a path, and takes it away. */
type Right = Readonly<Record<"grant" | "revoke", (path: string) => Promise<unknown>>>;

function rightsBy(files: FileSystem): Readonly<Record<string, Right>> {
  const give = (path: string) => files.setAttribute(path, { owner: "ann", mode: 0o700 });
  const setAcl = (path: string, bits: number) =>
    files.setAcl(path, {
      action: "MODIFY",
      entries: [{ type: "NAMED_USER", subject: "ann", bits, isDefault: false }],
    });
  return {
    mode: { grant: give, revoke: (path) => files.setAttribute(path, { mode: 0o200 }) },
    owner: { grant: give, revoke: (path) => files.posix.setAttributes(path, { owner: "sim" }) },
    group: {
      grant: (path) => files.setAttribute(path, { group: "ann", mode: 0o750 }),
      revoke: (path) => files.setAttribute(path, { group: "sim" }),
    },
    acl: {
      grant: (path) => files.setAttribute(path, { mode: 0o700 }).then(() => setAcl(path, 5)),
      revoke: (path) => setAcl(path, 0),
    },
    place: {
      grant: give,
      revoke: (path) => files.rename(path, `${VAULT}/moved`),
    },
  };
}

export class Permissions implements Workload {
  readonly steps: Steps = {
    revokePermission: [8, () => this.#revokePermission()],
    revokeToken: [1, () => this.#revokeToken()],
    free: [1, () => this.#context.cluster.fillCaches()],
  };
  readonly #context: Context;
  readonly #contents = new Map<string, Content>();
  readonly #users = new Map<string, Remote<Program>>();

  constructor(context: Context) {
    this.#context = context;
  }

  get #files() {
    return this.#context.cluster.auditor;
  }

  async start(): Promise<void> {
    const { cluster, dice } = this.#context;
    for (const path of FILES) this.#contents.set(path, dice.version([1, 1, 2, 8]));
    for (const [path, content] of this.#contents) cluster.store.set(path, content);
    for (const { path } of [{ path: ROOT }, ...(await list(this.#files, ROOT, "ALWAYS"))])
      await this.#openToAll(path);
    await this.#files.createDirectory(VAULT, { mode: 0o700, writeType: "THROUGH" });
    // A bucket's directory would vanish while its only child is in the vault.
    await this.#files.writeFile(`${dirname(DIRECTORY)}/notes`, "", { writeType: "THROUGH" });
    for (const user of ["ann", "bob"]) await this.#logIn(user);
  }

  async finish(): Promise<void> {
    for (const path of FILES) await this.#expectOpens("bob", path, /ok/);
  }

  async #logIn(user: string): Promise<void> {
    const { cluster } = this.#context;
    const login = await cluster.logIn(user);
    const start = async () => {
      const files = await cluster.connect(login);
      const session = await files.sessions.open({ label: user });
      return { files, session, kernel: await cluster.mount(login) };
    };
    this.#users.get(user)?.process.kill();
    this.#users.set(user, new Remote(user, start));
    await this.#as(user, async () => {});
  }

  #as<T>(user: string, work: (program: Program) => Promise<T>): Promise<T> {
    return (this.#users.get(user) ?? assert.fail(`no user ${user}`)).run(work);
  }

  async #openToAll(path: string): Promise<void> {
    await this.#files.setAcl(path, { action: "REMOVE_ALL" });
    await this.#files.setAttribute(path, { owner: "sim", group: "sim", mode: 0o755 });
  }

  #outcomeOf(path: string, read: Promise<Uint8Array>): Promise<string> {
    return outcomeOf(
      read.then((bytes) => assert.equal(contentOf(bytes), this.#contents.get(path))),
    );
  }

  async #expectOpens(user: string, path: string, expected: RegExp): Promise<void> {
    const opens = {
      mount: ({ kernel }: Program) => kernel.readFile(path),
      listing: ({ kernel }: Program) => kernel.list(DIRECTORY).then(() => kernel.readFile(path)),
      library: ({ files }: Program) => files.readFile(path),
    };
    for (const [how, open] of Object.entries(opens)) {
      const outcome = await this.#outcomeOf(path, this.#as(user, open));
      assert.match(outcome, expected, `${user} opens ${path} by ${how}: ${outcome}`);
    }
  }

  /** A status from a lookup, or from a directory lease with its grant. */
  #keep(user: string, path: string): Promise<FileStatus> {
    const isLeased = this.#context.dice.chance(0.7);
    return this.#as(user, async ({ files, session }) => {
      const page = isLeased
        ? await files.sessions.leasePage(parsePath(DIRECTORY), "", session.watch(1000), "LISTING")
        : null;
      return page?.all().find(({ name }) => name === basename(path)) ?? files.getStatus(path);
    });
  }

  #readKept(user: string, status: FileStatus): Promise<string> {
    const read = ({ files }: Program) => files.openKnown(status).readAt(0, status.lengthBytes);
    return this.#outcomeOf(status.path, this.#as(user, read));
  }

  /** Ann keeps reading, which must not prolong what the workers remember. */
  async #expectEnd(kept: FileStatus, boundMs: number): Promise<void> {
    const { dice } = this.#context;
    const endMs = performance.now() + boundMs;
    if (dice.chance(0.15)) await withFault(this.#context, ["killLeader", "resetWorker"]);
    for (; performance.now() < endMs - POLL_MS; await sleep(POLL_MS))
      if (dice.chance(0.5)) await this.#readKept("ann", kept);
    await sleep(endMs - performance.now());
    for (const attempt of ["first", "second"]) {
      const outcome = await this.#readKept("ann", kept);
      assert.match(
        outcome,
        /PERMISSION_DENIED|UNAUTHENTICATED/,
        `the ${attempt} late read: ${outcome}`,
      );
    }
  }

  async #revokePermission(): Promise<void> {
    const { dice, note } = this.#context;
    const path = dice.pick(FILES);
    const gate = dice.pick([path, DIRECTORY, dirname(DIRECTORY)]);
    const [how, { grant, revoke }] = dice.pick(Object.entries(rightsBy(this.#files)));
    note(path, "by the", how, "of", gate);
    await grant(gate);
    const kept = await this.#keep("ann", path);
    if (dice.chance(0.7)) assert.equal(await this.#readKept("ann", kept), "ok");
    if (dice.chance(0.7)) await this.#expectOpens("ann", path, /ok/);
    assert.match(await this.#readKept("bob", kept), REFUSALS, "bob reads with ann's status");
    await this.#expectOpens("bob", path, REFUSALS);
    await revoke(gate);
    await this.#expectOpens("ann", path, how === "place" ? /NOT_FOUND|ENOENT/ : REFUSALS);
    await this.#expectEnd(kept, PERMISSION_MS);
    if (how === "place") await this.#files.rename(`${VAULT}/moved`, gate);
    await this.#openToAll(gate);
  }

  async #revokeToken(): Promise<void> {
    const kept = await this.#keep("ann", this.#context.dice.pick(FILES));
    assert.equal(await this.#readKept("ann", kept), "ok");
    await this.#files.tokens.removeOf("ann");
    await this.#expectEnd(kept, TOKEN_MS);
    const lookup = this.#as("ann", ({ files }) => files.getStatus(kept.path));
    assert.equal(await outcomeOf(lookup), "UNAUTHENTICATED");
    await this.#logIn("ann");
  }
}
