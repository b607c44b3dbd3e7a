/**
 * A cluster with default settings and one trusted host, against docs/reference/access.md.
 * @module
 */

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { type ConnectOptions, FileSystem } from "../../src/client/file_system.ts";
import { BlockWorker } from "../../src/network/proto/gen/block_worker.ts";
import { FileSystemMasterWorkerService } from "../../src/network/proto/gen/file_system_master.ts";
import { openChannel } from "../../src/network/rpc/channel.ts";
import { ensureClusterKey } from "../../src/network/tls/cluster_key.ts";
import { runAsProcess } from "./commands.ts";
import { LocalCluster } from "./local_cluster.ts";
import { relayAsNobody, whyNoOtherAccount } from "./other_account.ts";
import { checkRoles } from "./roles.ts";

const [TRUSTED, UNLISTED] = ["127.0.0.2", "127.0.0.3"];
const PRIVATE = "/own/salaries";
const STORE_KEY = "secret-of-the-store";
const DEFINED_KEY = "secret-of-a-definition";

describe("access with default settings", { skip: whyNoOtherAccount }, () => {
  let cluster: LocalCluster;
  let owner: FileSystem;
  let securityDir = "";
  const tokens = { ann: "", root: "" };

  before(async () => {
    const definitions = [
      `rockpool.security.trusted.hosts=${TRUSTED}/32`,
      "s3a.accessKeyId=id",
      `s3a.secretKey=${DEFINED_KEY}`,
    ];
    cluster = await LocalCluster.start({ masters: 1, workers: 1, definitions });
    securityDir = join(cluster.dir, "conf/security");
    owner = await FileSystem.connect({ masters: cluster.masters });
    await owner.createDirectory("/own", { mode: 0o700 });
    await owner.writeFile(PRIVATE, "private", { mode: 0o600 });
    await owner.readFile(PRIVATE);
    await owner.writeFile("/public", "public", { mode: 0o644 });
    for (const user of ["ann", "root"] as const)
      tokens[user] = (await cluster.cli("token", "add", user)).stdout.trim();
  });
  after(async () => {
    await owner?.close();
    await cluster?.stop();
  });

  const master = () => cluster.node("master", 1);

  /** Acts on the master by a connection of nobody. @returns what has crossed it */
  async function from(
    origin: string,
    options: Partial<ConnectOptions>,
    work: (files: FileSystem) => Promise<unknown>,
  ): Promise<string> {
    using relay = await relayAsNobody(master().rpcPort, origin);
    const files = await FileSystem.connect({ masters: [`127.0.0.1:${relay.port}`], ...options });
    await work(files).finally(() => files.close());
    return relay.recorded();
  }

  const look = (files: FileSystem) => files.getStatus(PRIVATE);

  for (const kind of ["master", "worker"] as const)
    test(`each method of a ${kind} admits only whom the table names`, async () => {
      const { rpcPort } = cluster.node(kind, 1);
      using account = await relayAsNobody(rpcPort);
      using trusted = await relayAsNobody(rpcPort, TRUSTED);
      using unlisted = await relayAsNobody(rpcPort, UNLISTED);
      const as = ({ port }: { port: number }, user: string, token?: string) =>
        ({ port, auth: { kind: "simple", user, token } }) as const;
      const visitors = {
        stranger: as(unlisted, "root"),
        users: [as(account, "nobody"), as(unlisted, "ann", tokens.ann)],
        administrator: as(unlisted, "root", tokens.root),
        bareName: as(trusted, "root"),
      };
      const blockId = (await look(owner)).blocks[0]?.id ?? 0n;
      await checkRoles(`RPC port of ${kind}s`, visitors, { path: PRIVATE, blockId });
    });

  test("an account is itself, a token is its user, and a trusted host is any user", async () => {
    const refused = (message: RegExp) => ({ status: "UNAUTHENTICATED", message });
    await from("127.0.0.1", { user: "nobody" }, (files) => files.getStatus("/public"));
    await assert.rejects(
      from("127.0.0.1", {}, look),
      refused(/"nobody" may not act as user "root"/),
    );
    await assert.rejects(from(UNLISTED, { token: tokens.ann }, look), refused(/may not act/));
    await from(UNLISTED, { token: tokens.root }, look);
    await from(TRUSTED, {}, look);
  });

  test("neither the key, a token nor the credentials of a mount cross a connection", async () => {
    const key = readFileSync(join(securityDir, "secrets.key"), "utf8").trim();
    const folder = join(cluster.dir, "second");
    mkdirSync(folder);
    const properties = new Map([["s3a.secretKey", STORE_KEY]]);
    const byKey = await from(UNLISTED, { securityDir }, async (files) => {
      await look(files);
      await files.mount("/second", folder, { properties });
    });
    const byToken = await from(UNLISTED, { token: tokens.root }, look);
    for (const wire of [byKey, byToken])
      assert.ok(wire.includes(PRIVATE), "names are not encrypted");
    for (const secret of [key, tokens.root, STORE_KEY])
      assert.ok(!(byKey + byToken).includes(secret));

    const { mountId } = await owner.getStatus("/second");
    using relay = await relayAsNobody(master().rpcPort, UNLISTED);
    const auth = { kind: "simple", user: "root", securityDir } as const;
    const worker = openChannel({ host: "127.0.0.1", port: relay.port, auth });
    const { ufsInfo } = await worker.unary(FileSystemMasterWorkerService.methods.GetUfsInfo, {
      mountId,
    });
    worker.close();
    assert.equal(ufsInfo?.properties?.properties.get("s3a.secretKey"), STORE_KEY);
    assert.ok(!(await relay.recorded()).includes(STORE_KEY));
  });

  test("a user cannot send a worker to log in elsewhere", async () => {
    let connections = 0;
    await using elsewhere = createServer((socket) => {
      connections++;
      socket.destroy();
    });
    await once(elsewhere.listen(0, "127.0.0.1"), "listening");
    const blockId = (await owner.getStatus("/public")).blocks[0]?.id ?? 0n;
    const auth = { kind: "simple", user: "ann", token: tokens.ann } as const;
    const channel = openChannel({
      host: "127.0.0.1",
      port: cluster.node("worker", 1).rpcPort,
      auth,
    });
    const source = {
      sourceHost: "127.0.0.1",
      sourcePort: (elsewhere.address() as AddressInfo).port,
    };
    // Another block of that file, which the worker lacks.
    const asked = channel.unary(BlockWorker.methods.Cache, {
      blockId: blockId + 1n,
      length: 1,
      ...source,
    });
    await assert.rejects(asked, /No source to cache/);
    channel.close();
    assert.equal(connections, 0);
  });

  test("backups are no files of the namespace", async () => {
    assert.equal((await cluster.cli("fsadmin", "backup")).exit, 0);
    const [name = ""] = readdirSync(join(cluster.dir, "underFSStorage/alluxio_backups"));
    assert.match(name, /^alluxio-backup-/);
    const always = { loadMetadata: "ALWAYS" } as const;
    await assert.rejects(owner.getStatus(`/alluxio_backups/${name}`, always), {
      status: "NOT_FOUND",
    });
    await assert.rejects(owner.writeFile(`/alluxio_backups/${name}`, "forged"), /masters' backups/);
  });

  test("a worker calls no master that lacks its key", async () => {
    const other = join(cluster.dir, "other-key");
    ensureClusterKey(other);
    const upgrade = { isUpgrading: () => false, hear() {} };
    const auth = { kind: "simple", user: "root", securityDir: other, upgrade } as const;
    const worker = openChannel({ host: "127.0.0.1", port: master().rpcPort, auth });
    const asked = worker.unary(FileSystemMasterWorkerService.methods.GetPinnedFileIds, {});
    await assert.rejects(asked, /has not proved that it has this host's cluster key/);
    worker.close();
  });

  test("`login` keeps a token, for commands of an account without the key", async () => {
    using relay = await relayAsNobody(master().rpcPort, UNLISTED);
    const home = join(cluster.dir, "home-of-ann");
    const variables = {
      HOME: home,
      ALLUXIO_HOME: home,
      ALLUXIO_MASTER_RPC_ADDRESSES: `127.0.0.1:${relay.port}`,
    };
    const run = (input: string, ...words: string[]) => runAsProcess(variables, words, input);
    assert.notEqual((await run("rpt_wrong\n", "login", "ann")).exit, 0);
    assert.match((await run(`${tokens.ann}\n`, "login", "ann")).stdout, /^Logged in as ann/);
    assert.equal((await run("", "fs", "cat", "/public")).stdout, "public");
    assert.notEqual((await run("", "fs", "cat", PRIVATE)).exit, 0);
  });

  for (const kind of ["master", "worker"] as const)
    test(`each route of a ${kind}'s web port admits only whom the table names`, async () => {
      using relay = await relayAsNobody(cluster.node(kind, 1).webPort, TRUSTED);
      const ask = (route: string, method: string, token?: string) =>
        fetch(`http://127.0.0.1:${relay.port}${route}?path=${PRIVATE}`, {
          ...{ method, redirect: "manual" },
          headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
        });
      for (const route of routesOf(kind)) {
        if (isForAnyone(route)) {
          const answer = await ask(route, "GET");
          assert.ok(answer.status !== 401 && answer.status !== 403, route);
          assert.doesNotMatch(await answer.text(), /salaries|\/own\b|secret-of/, route);
          continue;
        }
        for (const method of ["GET", "POST"]) {
          assert.equal((await ask(route, method)).status, 401, `${method} ${route}`);
          assert.equal((await ask(route, method, tokens.ann)).status, 403, `${method} ${route}`);
        }
        const answer = await ask(route, "GET", tokens.root);
        assert.notEqual(answer.status, 401, route);
        await answer.arrayBuffer();
      }
    });

  test("the owner's browser needs no login, and the link of `info report` logs another in", async () => {
    const download = `/api/v1/master/download?path=${PRIVATE}`;
    assert.equal(
      await (await fetch(`http://localhost:${master().webPort}${download}`)).text(),
      "private",
    );
    const { stdout, stderr } = await cluster.cli("info", "report");
    assert.doesNotMatch(stdout, /login/);
    const [link = "", expiry = ""] = /\/login\?link=link\.(\d+)\S+/.exec(stderr) ?? [];
    using relay = await relayAsNobody(master().webPort);
    const ask = (path: string, cookie = "") =>
      fetch(`http://127.0.0.1:${relay.port}${path}`, { redirect: "manual", headers: { cookie } });
    assert.equal((await ask(link.replace(expiry, `9${expiry}`))).status, 401);
    assert.equal((await ask(download, `rockpool-login=${link.split("=")[1]}`)).status, 401);
    const [cookie] = (await ask(link)).headers.get("set-cookie")?.split(";") ?? [];
    assert.equal(await (await ask(download, cookie)).text(), "private");
  });

  test("journal, metastore, cache, logs and key are closed, and no command line has a secret", () => {
    const paths = ["master-1/journal", "master-1/metastore", "worker-1/cache/alluxioworker"];
    for (const path of [...paths, "logs/master-1.log", "conf/security/secrets.key"])
      assert.equal(statSync(join(cluster.dir, path)).mode & 0o077, 0, path);
    const commandLine = readFileSync(`/proc/${cluster.pid("master", 1)}/cmdline`, "utf8");
    assert.ok(commandLine.includes(TRUSTED) && !commandLine.includes(DEFINED_KEY));
  });
});

/** All routes that the source of the web ports names. */
function routesOf(kind: "master" | "worker"): readonly string[] {
  const folder = "src/front_ends/web";
  const source = readdirSync(folder)
    .filter((name) => /^(common|master|worker)_(api|actions)\.ts$/.test(name))
    .map((name) => readFileSync(join(folder, name), "utf8"))
    .join();
  const named = source
    .matchAll(/\$\{api\}(\w+)|^ {2}async (\w+)\(fields/gim)
    .map(([, a, b]) => `/api/v1/${kind}/${a ?? b}`);
  const whole = source.matchAll(/(?:case|===) "(\/[\w/]*)"/g).map(([, route = ""]) => route);
  const routes = [...new Set([...named, ...whole])];
  assert.ok(routes.length > 25, routes.join());
  return routes;
}

function isForAnyone(route: string): boolean {
  const page = readFileSync("docs/reference/access.md", "utf8").split("## Web ports")[1] ?? "";
  return page.matchAll(/^\| anyone \| (.*) \|$/gm).some(([, row = ""]) => {
    const [starts = [], ends = [""]] = row
      .split(": ")
      .map((part) => part.match(/(?<=`)[\w/]+(?=`)/g) ?? []);
    const routes = starts.flatMap((start) => ends.map((end) => start + end));
    return routes.some((one) => route === one || (/.\/$/.test(one) && route.startsWith(one)));
  });
}
