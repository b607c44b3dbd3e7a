/**
 * Cache leases and open files. No client uses a status that an acknowledged change has outdated,
 * even if it is cut off, and a file that is open in a session outlives its name.
 * @module
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { orNull } from "../../../../src/base/common/or_null.ts";
import { nameOf, parentOf, parsePath } from "../../../../src/base/common/path.ts";
import type { FileStatus, FileSystem } from "../../../../src/client/file_system.ts";
import { DirectoryCache } from "../../../../src/client/session/directory_cache.ts";
import { ABSENT, bytesOf, contentOf } from "../contract/content.ts";
import { ROOT } from "../contract/history.ts";
import { CHANGES, Tree } from "./tree.ts";
import { type Context, outcomeOf, Remote, type Workload, withFault } from "./workload.ts";

/** Longer than the masters keep a removed block that no session reports. */
const REMOVAL_MS = 7000;
/** A sync is a read, whose answer does not wait for recalls. */
const ACKNOWLEDGED = { ...CHANGES, replaceInStore: 0 };
/** Changes during which a file does not return to its first state. */
const ONE_WAY = { ...CHANGES, persist: 0, evict: 0 };
const PAGED = parsePath(`${ROOT}/paged`);
const PAGED_NAMES = [..."abcdefghijkl"];
const USER = { key: "sim" };

const summaryOf = (status: FileStatus | null) =>
  String(status && [status.id, status.revision, status.mode, status.linkCount]);

export function coherence(context: Context): Workload {
  const { cluster, dice, note } = context;
  const tree = new Tree(context);
  const open = new Set<FileStatus>();
  const watchers = ["watcher1", "watcher2"].map(
    (host) =>
      new Remote(host, async () => {
        const files = await cluster.connect();
        const openFiles = () => (host === "watcher1" ? open : []);
        const session = await files.sessions.open({ label: host, openFiles });
        const leases = new DirectoryCache({ session: () => session, as: (_, call) => call(files) });
        return { files, session, leases };
      }),
  );

  function stateAt(path: string): string {
    const file = tree.names.get(path);
    return String(file && [file.content, file.mode, file.label, tree.namesOf(file).length]);
  }

  /** Caches a status. @returns a check that it counts as current only while it is */
  async function cache(watcher: (typeof watchers)[number], path: string) {
    const state = stateAt(path);
    const watch = await watcher.run(async ({ files, session }) => {
      await session.isCurrent(path, session.watch(1000)); // takes a lease and the pending recalls
      const wanted = session.watch(dice.pick([500, 20_000, 20_000]));
      await files.getStatus(path, { watch: wanted });
      return wanted;
    });
    return async () => {
      const isCurrent = await watcher.run(({ session }) => session.isCurrent(path, watch));
      assert.ok(!isCurrent || stateAt(path) === state, `a client uses an outdated ${path}`);
    };
  }

  async function changeWatched(disturb: () => Promise<unknown> | undefined): Promise<void> {
    const checks = await Promise.all(
      [...tree.names.keys()].map((path) => cache(dice.pick(watchers), path)),
    );
    await disturb();
    for (let left = dice.pick([1, 2]); left > 0; left--) {
      await tree.change(ACKNOWLEDGED);
      await Promise.all(checks.map((check) => check()));
    }
  }

  /** Leases the directory of a file. @returns the file's status, for as long as that is current */
  async function lease(watcher: (typeof watchers)[number], path: string) {
    const [directory, name] = [parentOf(parsePath(path)), nameOf(parsePath(path))];
    await watcher.run(async ({ session, leases }) => {
      await session.isCurrent(path, session.watch(1000));
      await leases.list(USER, directory, "");
    });
    return async () =>
      (await watcher.run(({ leases }) => leases.find(USER, directory, name)))?.status;
  }

  /** Neither the answer to a change, nor a read that shows it, may overtake its recall. */
  async function changeLeased(path: string): Promise<void> {
    const look = async () => summaryOf(await orNull(cluster.auditor.getStatus(path)));
    const leased = await lease(dice.pick(watchers), path);
    const before = await look();
    const check = async () => {
      if ((await look()) === before) return;
      const status = await leased();
      assert.ok(!status || summaryOf(status) !== before, `a lease shows an outdated ${path}`);
    };
    if (dice.chance(0.7)) isolate();
    await Promise.all([tree.change(ONE_WAY, path), sleep(dice.below(40)).then(check)]);
    await check();
  }

  /** Null if the leader refuses a lease. */
  async function listPaged(leases: DirectoryCache<typeof USER>): Promise<string[] | null> {
    const names: string[] = [];
    for (let after: string | null = ""; after !== null;) {
      const page = await leases.list(USER, PAGED, after);
      if (page === null) return null;
      names.push(...page.names);
      after = page.nextAfter;
    }
    return names;
  }

  /** Names come and go in a directory of several pages, also while those are being leased. */
  async function changePaged(): Promise<void> {
    const [files, watcher] = [cluster.auditor, dice.pick(watchers)];
    const anyPath = () => `${PAGED}/${dice.pick(PAGED_NAMES)}`;
    const options = { writeType: "MUST_CACHE", isOverwrite: true } as const;
    const write = () => files.writeFile(anyPath(), bytesOf(dice.version([1])), options);
    const changes: (() => Promise<unknown>)[] = [
      write,
      write,
      () => files.delete(anyPath()),
      () => files.rename(anyPath(), anyPath()),
      () => files.setAttribute(anyPath(), { mode: dice.pick([0o640, 0o664]) }),
    ];
    const list = () => watcher.run(({ leases }) => listPaged(leases));
    await files.createDirectory(PAGED, { writeType: "THROUGH" });
    for (let count = 0; count < 10; count++) await write();
    for (let round = 0; round < 10; round++) {
      if (dice.chance(0.2)) isolate();
      const listing = round % 5 === 0 && sleep(dice.below(20)).then(list);
      await Promise.all([outcomeOf(dice.pick(changes)()), listing]);
      const now = new Map<string, string>();
      for await (const status of files.listStatus(PAGED)) now.set(status.name, summaryOf(status));
      for (const name of dice.shuffled(PAGED_NAMES)) {
        const found = await watcher.run(({ leases }) => leases.find(USER, PAGED, name));
        assert.ok(!found || summaryOf(found.status) === now.get(name), `${name} is outdated`);
      }
      const names = dice.chance(0.3) ? await list() : null;
      if (names !== null) assert.deepEqual(names, [...now.keys()]);
    }
    await files.delete(PAGED, { isRecursive: true });
  }

  /** A client fills a directory that it has leased empty, sometimes beside another writer. */
  async function fillEmpty(): Promise<void> {
    const watcher = dice.pick(watchers);
    const { nodeId } = await cluster.auditor.posix.mkdir(PAGED, { mode: 0o755 });
    const leaseEmpty = () =>
      watcher.run(async ({ session, leases }) => {
        await session.isCurrent(PAGED, session.watch(1000));
        leases.noteCreated(USER, PAGED);
        await leases.find(USER, PAGED, "any");
      });
    const lacks = (name: string) =>
      watcher.run(({ leases }) => leases.lacks(USER, PAGED, nodeId, name));
    const create = (files: FileSystem, name: string) =>
      files.writeFile(`${PAGED}/${name}`, "", { writeType: "MUST_CACHE" });
    await leaseEmpty();
    for (const name of PAGED_NAMES.slice(0, 4)) {
      await lacks(name);
      if (dice.chance(0.3)) isolate();
      const announcement = dice.chance(0.7)
        ? await watcher.run(({ leases }) => leases.announce(USER, PAGED, name))
        : undefined;
      if (dice.chance(0.3)) await leaseEmpty(); // it overtakes the announcement
      await create(cluster.auditor.guarded({ announcement }), name);
      assert.ok(!(await lacks(name)), `a lease denies ${name}`);
    }
    await cluster.auditor.delete(PAGED, { isRecursive: true });
  }

  function isolate(): undefined {
    for (const watcher of watchers) watcher.isolate(dice.pick([60, 400]));
  }

  async function readOnMount(path: string): Promise<void> {
    const result = await cluster.perform("mount1", { kind: "read", path });
    assert.deepEqual(result, { outcome: "ok", seen: [tree.names.get(path)?.content ?? ABSENT] });
  }

  async function changeMounted(path: string): Promise<void> {
    note(path);
    await readOnMount(path);
    await tree.change(ACKNOWLEDGED, dice.pick(tree.namesOf(tree.fileAt(path))));
    await readOnMount(path);
  }

  async function outliveName(): Promise<void> {
    const [files, path, content] = [cluster.auditor, `${ROOT}/open`, dice.version()];
    await files.writeFile(path, bytesOf(content), { writeType: "MUST_CACHE" });
    const status = await files.getStatus(path);
    open.add(status);
    await files.delete(path);
    if (dice.chance(0.4)) await withFault(context, ["killLeader"]);
    await sleep(REMOVAL_MS);
    assert.equal(contentOf(await files.openKnown(status).readAt(0, status.lengthBytes)), content);
    open.delete(status);
  }

  return {
    start: () => tree.start(),
    steps: {
      changeWatched: [10, () => changeWatched(() => sleep(dice.skewed(0, 1500)))],
      changeIsolated: [16, () => changeWatched(isolate)],
      changeLeased: [10, () => changeLeased(tree.anyName())],
      changePaged: [2, changePaged],
      fillEmpty: [6, fillEmpty],
      changeAfterFault: [1, () => changeWatched(() => withFault(context, ["killLeader"]))],
      changeMounted: [12, () => changeMounted(tree.anyName())],
      outliveName: [1, outliveName],
    },
    finish: () => tree.finish(),
  };
}
