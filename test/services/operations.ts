/**
 * The runbook's procedures and the monitoring, on one cluster, for any kind of journal. A sound
 * cluster raises nothing, and each injected failure is named by the health report, the doctor,
 * `/healthz` or an alert. Each test leaves the cluster sound.
 * @module
 */
import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import type { HealthReport } from "../../src/base/telemetry/health_report.ts";
import { nodeDir } from "../../src/tools/local/cluster_files.ts";
import { longestGapMs } from "../process/gaps.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { OwnWriter } from "../process/own_writer.ts";
import type { JournalStore } from "./journal_servers.ts";
import { canRunPrometheus, type Prometheus, startPrometheus } from "./prometheus_server.ts";
import { ZooKeeperServers } from "./zookeeper_servers.ts";

type Store = Omit<JournalStore, "outage">;
type Shared = { readonly store: Store; readonly zookeeper: ZooKeeperServers };
type Member = { readonly address: string; readonly state: string };

export type Mode = {
  readonly name: string;
  /** Why it cannot run here; null when it can. */
  readonly missing: string | null;
  /** Left out: the embedded journal. */
  readonly startStore?: () => Promise<Store>;
};

const MASTERS = [1, 2, 3];
const isDefinition = (word: string) => word.startsWith("-D");
const defined = (definitions: readonly string[]) => definitions.map((one) => `-D${one}`);

function definitionsOf(shared: Shared | null): readonly string[] {
  const common = ["alluxio.master.worker.timeout=5s"];
  if (shared === null) return common;
  return [
    ...common,
    "alluxio.zookeeper.enabled=true",
    `alluxio.zookeeper.address=${shared.zookeeper.connectString}/operations/cluster`,
    "alluxio.zookeeper.session.timeout=4s",
    `alluxio.master.journal.folder=${shared.store.uri}`,
    ...shared.store.definitions,
  ];
}

/** The cluster, as its operator sees it. */
class Operator {
  readonly cluster: LocalCluster;
  readonly shared: Shared | null;
  readonly prometheus: Prometheus;

  private constructor(cluster: LocalCluster, shared: Shared | null, prometheus: Prometheus) {
    this.cluster = cluster;
    this.shared = shared;
    this.prometheus = prometheus;
  }

  static async start(shared: Shared | null): Promise<Operator> {
    const definitions = definitionsOf(shared);
    const cluster = await LocalCluster.start({ masters: 3, workers: 2, definitions });
    const targets = MASTERS.map((number) => `localhost:${cluster.node("master", number).webPort}`);
    return new Operator(cluster, shared, await startPrometheus(targets));
  }

  async run(...words: readonly string[]): Promise<string> {
    const { exit, stdout, stderr } = await this.cluster.cli(...words);
    assert.equal(exit, 0, `${words.join(" ")}: ${stdout}${stderr}`);
    return stdout;
  }

  /** The words of a `local` command. */
  localWords(...words: readonly string[]): readonly string[] {
    const given = [...defined(definitionsOf(this.shared)), ...words.filter(isDefinition)];
    return [
      "local",
      ...words.filter((word) => !isDefinition(word)),
      "--dir",
      this.cluster.dir,
      ...given,
    ];
  }

  local(...words: readonly string[]): Promise<string> {
    return this.run(...this.localWords(...words));
  }

  /** Runs a command as on a master's host. */
  async onMaster(number: number, ...words: readonly string[]): Promise<string> {
    const all = [...words, ...defined(definitionsOf(this.shared))];
    const { exit, stdout, stderr } = await this.cluster.masterCli(number, ...all);
    assert.equal(exit, 0, `${words.join(" ")}: ${stdout}${stderr}`);
    return stdout;
  }

  rpcOf(number: number): string {
    return `localhost:${this.cluster.node("master", number).rpcPort}`;
  }

  /** The address by which commands name a master. */
  addressOf(number: number): string {
    return this.shared === null ? this.cluster.journalAddress(number) : this.rpcOf(number);
  }

  async members(): Promise<readonly Member[]> {
    const text = await this.run("journal", "quorum", "info", "--format", "json");
    return (JSON.parse(text) as { members: readonly Member[] }).members;
  }

  /** The first standby in line. */
  async standby(): Promise<number> {
    const leader = this.addressOf(await this.cluster.leader());
    const next = (await this.members()).find(({ address }) => address !== leader);
    const number = MASTERS.find((one) => this.addressOf(one) === next?.address);
    assert.ok(number !== undefined);
    return number;
  }

  web(number: number, path: string): Promise<Response> {
    return fetch(`http://localhost:${this.cluster.node("master", number).webPort}${path}`);
  }

  async problems(): Promise<string> {
    const answer = await this.web(await this.cluster.leader(), "/api/v1/rockpool/health");
    const { problems = [] } = (await answer.json()) as Partial<HealthReport>;
    return answer.ok ? problems.map(({ text }) => text).join("\n") : `status ${answer.status}`;
  }

  /** Waits until something is as expected. A failure shows how it was in the end. */
  async expect<T>(read: () => Promise<T>, expected: T): Promise<void> {
    let last: T | undefined;
    const isSo = async () => {
      last = await read();
      return isDeepStrictEqual(last, expected);
    };
    await this.cluster.until("", isSo).catch((error: unknown) => {
      assert.deepEqual(last, expected);
      throw error;
    });
  }

  /** Waits until exactly this problem and these alerts are raised. */
  async expectNamed(problem: string, alerts: readonly string[]): Promise<void> {
    await this.expect(() => this.problems(), problem);
    await this.expect(() => this.prometheus.alerts(), alerts);
    assert.ok((await this.run("fsadmin", "doctor")).includes(problem));
  }

  async expectSound(): Promise<void> {
    await this.cluster.untilHealthy();
    await this.expectNamed("", []);
  }

  /** Runs a procedure under a client, which must see no error and lose nothing. */
  async underJob(path: string, procedure: () => Promise<unknown>): Promise<number> {
    await this.run("fs", "mkdir", path);
    const writer = await OwnWriter.start(this.cluster, path);
    await writer.ready;
    const fromMs = Date.now();
    try {
      await procedure();
      const count = writer.acknowledged.length;
      await this.cluster.until("the job goes on", () => writer.acknowledged.length > count + 2);
    } finally {
      await writer.stop();
    }
    assert.deepEqual(writer.failures, []);
    const listed = new Set((await this.run("fs", "ls", path)).match(/own-\d+/g));
    assert.deepEqual(
      writer.acknowledged.filter(({ name }) => !listed.has(name)),
      [],
    );
    await this.run("fs", "rm", "-R", path);
    return Math.round(longestGapMs(writer.acknowledged, fromMs));
  }

  async kill(kind: "master" | "worker", number: number): Promise<void> {
    this.cluster.kill(kind, number, "SIGKILL");
    await this.cluster.until("it has ended", () => !this.cluster.isRunning(kind, number));
  }

  /** Removes what a stopped master has on its disk. */
  loseDisk(number: number): void {
    const home = nodeDir(this.cluster.dir, this.cluster.node("master", number));
    for (const folder of ["journal", "metastore"])
      rmSync(join(home, folder), { recursive: true, force: true });
  }
}

function plannedChanges(operator: () => Operator): void {
  test("a sound cluster raises nothing, and the doctor asks for no edit", async () => {
    const it = operator();
    await it.expect(
      () => it.run("fsadmin", "doctor"),
      "No server-side configuration errors or warnings.\nAll worker storage paths are in working state.\n",
    );
    const report = await it.run("fsadmin", "report", "raft");
    assert.deepEqual(report.match(/serves|follows/g)?.sort(), ["follows", "follows", "serves"]);
    assert.doesNotMatch(report, /\(0%\)|voters/);
  });

  test("each host knows its master by the address that the cluster has", async () => {
    const it = operator();
    const known = (await it.members()).map(({ address }) => address);
    for (const number of MASTERS) {
      const facts = await it.onMaster(number, "process", "monitor", "master", "--json");
      assert.ok(known.includes((JSON.parse(facts) as { journal: string }).journal), facts);
    }
  });

  test("masters are restarted one by one under a job", async (t) => {
    const it = operator();
    const pids = () => MASTERS.map((number) => it.cluster.pid("master", number));
    const before = pids();
    const gapMs = await it.underJob("/rolling", () => it.local("restart", "masters", "--rolling"));
    assert.deepEqual(
      pids().filter((pid) => before.includes(pid)),
      [],
    );
    t.diagnostic(`longest gap: ${gapMs} ms`);
  });

  test("leadership is transferred, and the leader is stopped, under a job", async (t) => {
    const it = operator();
    const heir = await it.standby();
    const gapMs = await it.underJob("/planned", async () => {
      await it.run("journal", "quorum", "elect", "--address", it.addressOf(heir));
      assert.equal(await it.cluster.leader(), heir);
      await it.local("stop", "master", String(heir));
    });
    await it.cluster.startProcess("master", heir);
    t.diagnostic(`longest gap: ${gapMs} ms`);
  });

  test("a worker is decommissioned, and a restart puts it back into service", async () => {
    const it = operator();
    const address = `localhost:${it.cluster.node("worker", 2).webPort}`;
    await it.underJob("/workers", () =>
      it.run(
        "fsadmin",
        "decommissionWorker",
        "-a",
        address,
        "-w",
        "1m",
        "-Dalluxio.user.worker.list.refresh.interval=1s",
      ),
    );
    await it.local("stop", "worker", "2");
    await it.cluster.startProcess("worker", 2);
  });
}

function failures(operator: () => Operator): void {
  test("a dead standby is named, also by the next leader, and comes back without its disk", async () => {
    const it = operator();
    const dead = await it.standby();
    await it.kill("master", dead);
    const problem = `Lost masters: ${it.rpcOf(dead)}`;
    await it.expectNamed(problem, ["RockpoolMasterDown", "RockpoolMasterLost"]);
    const { exit, stdout, stderr } = await it.cluster.cli(
      ...it.localWords("restart", "masters", "--rolling"),
    );
    assert.notEqual(exit, 0);
    assert.ok(`${stdout}${stderr}`.includes(`${it.addressOf(dead)} is down`), stderr);
    const leader = await it.cluster.leader();
    const heir = MASTERS.find((number) => number !== dead && number !== leader) ?? 0;
    await it.run("journal", "quorum", "elect", "--address", it.addressOf(heir));
    await it.expect(() => it.problems(), problem);
    it.loseDisk(dead);
    if (it.shared === null) await it.cluster.format(dead);
    await it.cluster.startProcess("master", dead);
  });

  test("a dead worker is named", async () => {
    const it = operator();
    await it.kill("worker", 2);
    const problem = `Lost workers: localhost:${it.cluster.node("worker", 2).rpcPort}`;
    await it.expectNamed(problem, ["RockpoolWorkerLost"]);
    await it.cluster.startProcess("worker", 2);
  });

  test("without a majority, or without ZooKeeper, no master claims to be well", async () => {
    const it = operator();
    const running = it.shared === null ? [1] : MASTERS;
    if (it.shared === null) for (const number of [2, 3]) await it.kill("master", number);
    else it.shared.zookeeper.signal(1, "SIGKILL");
    for (const number of running)
      await it.expect(async () => (await it.web(number, "/healthz")).status, 503);
    await it.expect(async () => (await it.prometheus.alerts()).includes("RockpoolNoLeader"), true);
    assert.match(await it.run("fsadmin", "report", "raft"), /No quorum|check ZooKeeper/);
    if (it.shared === null)
      for (const number of [2, 3]) await it.cluster.startProcess("master", number);
    else await it.shared.zookeeper.restart(1);
  });
}

function sharedFailures(operator: () => Operator): void {
  test("a standby that is cut off from the journal is named, and is passed over", async (t) => {
    const it = operator();
    assert.ok(it.shared !== null);
    const { route } = it.shared.store;
    const leader = await it.cluster.leader();
    const [cut = 0, other = 0] = MASTERS.filter((number) => number !== leader);
    // A restart puts a master at the end of the line.
    for (const number of [cut, other]) {
      await it.local("stop", "master", String(number));
      const own = number === cut ? defined(route.definitions) : [];
      await it.local("start", "master", String(number), ...own);
    }
    route.cut();
    const problem = `Master ${it.rpcOf(cut)} cannot read the journal, so it cannot take over`;
    await it.expectNamed(problem, ["RockpoolMasterLost"]);
    assert.equal((await it.web(cut, "/healthz")).status, 503);
    assert.match(await it.run("fsadmin", "report", "raft"), /cannot read/);
    const gapMs = await it.underJob("/passed", async () => {
      it.cluster.kill("master", leader, "SIGTERM");
      await it.cluster.until("it has ended", () => !it.cluster.isRunning("master", leader));
    });
    assert.equal(await it.cluster.leader(), other);
    t.diagnostic(`longest gap: ${gapMs} ms`);
    // A master that was stopped on purpose is not lost.
    route.mend();
    await it.expectNamed("", ["RockpoolMasterDown"]);
    await it.cluster.startProcess("master", leader);
  });
}

function backups(operator: () => Operator): void {
  test("the hosts are switched off, and the journal is sound", async () => {
    const it = operator();
    await it.run("fs", "touch", "/kept");
    await it.run("fs", "persist", "/");
    await it.run("journal", "checkpoint");
    await it.local("stop");
    assert.match(await it.onMaster(1, "journal", "verify", "--deep"), /sound/);
    await it.cluster.startAll();
    assert.match(await it.run("fs", "ls", "/"), /\/kept/);
  });

  test("a backup is restored into a new journal", async () => {
    const it = operator();
    const folder = mkdtempSync(join(it.cluster.dir, "backups-"));
    const inCache = "-Dalluxio.user.file.writetype.default=MUST_CACHE";
    await it.run("fs", "mkdir", inCache, "/before-backup");
    await it.run("fsadmin", "backup", "--local", folder);
    await it.run("fs", "mkdir", inCache, "/after-backup");
    const file = join(folder, readdirSync(folder).find((name) => name.endsWith(".rockpool")) ?? "");
    assert.ok(existsSync(file));
    await it.local("stop");
    for (const number of MASTERS) await it.cluster.wipe(number);
    await it.local("start", `-Dalluxio.master.journal.init.from.backup=${file}`);
    assert.deepEqual((await it.run("fs", "ls", "/")).match(/\w+-backup/g), ["before-backup"]);
  });
}

/** It comes last, since the cluster's plan keeps the removed master. */
async function addAndRemove(it: Operator): Promise<void> {
  await it.local("add", "master");
  it.cluster.reload();
  const address = it.addressOf(4);
  const stateOf = async () => (await it.members()).find((one) => one.address === address)?.state;
  await it.expect(stateOf, "AVAILABLE");
  await it.kill("master", 4);
  await it.expect(() => it.problems(), `Lost masters: ${it.rpcOf(4)}`);
  await it.run("journal", "quorum", "remove", "--address", address);
  await it.expect(stateOf, undefined);
  await it.expectNamed("", []);
}

export function operations({ name, missing, startStore }: Mode): void {
  const why = missing ?? (startStore === undefined ? null : ZooKeeperServers.missing());
  if (why !== null && process.env["ROCKPOOL_REQUIRE_JAVA"] === "1")
    throw new Error(`These tests cannot run ${name}: ${why}`);
  const skip = why === null ? !canRunPrometheus() : `NOT RUN: ${why}`;
  describe(`operations ${name}`, { skip }, () => {
    let store: Store | undefined;
    let zookeeper: ZooKeeperServers | undefined;
    let operator: Operator;
    before(async () => {
      store = await startStore?.();
      zookeeper = store && (await ZooKeeperServers.start(1));
      operator = await Operator.start(store && zookeeper ? { store, zookeeper } : null);
    });
    after(async () => {
      await operator?.prometheus.stop();
      await operator?.cluster.stop();
      await store?.stop();
      await zookeeper?.stop();
    });
    describe("with three masters", () => {
      afterEach(() => operator.expectSound());
      plannedChanges(() => operator);
      failures(() => operator);
      if (startStore !== undefined) sharedFailures(() => operator);
      backups(() => operator);
    });
    test("a master is added, and is removed after its death", () => addAndRemove(operator));
  });
}
