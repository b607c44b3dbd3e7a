import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { FakeCluster, until } from "../../../../test/fake_cluster.ts";
import { RockpoolError } from "../../../base/common/errors.ts";
import { setVariable } from "../../../base/world/variables_fixture.ts";
import type { FileSystem } from "../../../client/file_system.ts";
import type { Console } from "./console.ts";
import { Session } from "./session.ts";

const home = mkdtempSync(join(tmpdir(), "rockpool-session-"));
after(() => rmSync(home, { recursive: true, force: true }));
mkdirSync(join(home, "conf"));

const CONSOLE: Console = {
  out: async () => {},
  err: () => {},
  isTerminal: false,
  signal: new AbortController().signal,
  ask: null,
  env: {},
  home,
  cwd: home,
};

test("explained() names ALLUXIO_CONF_DIR when no masters are configured and localhost does not lead", () => {
  const error = new RockpoolError("UNAVAILABLE", "No master leads: localhost:19998: …", "Look", {
    reason: "NO_LEADER",
  });
  const remedyIn = (definitions: readonly string[], thrown = error) => {
    const explained = new Session(CONSOLE, definitions).explained(thrown);
    assert.ok(explained instanceof RockpoolError);
    assert.equal(explained.message, thrown.message);
    return explained.remedy;
  };
  assert.match(remedyIn([]), /set ALLUXIO_CONF_DIR to the conf folder of the cluster. Or: Look$/);
  assert.equal(remedyIn(["alluxio.master.rpc.addresses=m1:19998"]), "Look");
  const other = new RockpoolError("UNAVAILABLE", "The under store is away", "Wait");
  assert.equal(remedyIn([], other), "Wait");
});

test("a call that waits for an under store says so after some seconds, and once", async (context) => {
  const cluster = await FakeCluster.start({ masters: 1, workers: [] });
  const told: string[] = [];
  const err = (text: string) => void told.push(text);
  const masters = `alluxio.master.rpc.addresses=${cluster.masters}`;
  const session = new Session({ ...CONSOLE, err }, [masters]);
  try {
    const files = await session.files();
    let seconds = 0;
    context.mock.method(Date, "now", () => 1000 * seconds++);
    cluster.listFailure = new RockpoolError(
      "UNAVAILABLE",
      "The under store s3://b does not answer",
    );
    const listing = files.listStatus("/", { loadMetadata: "ALWAYS" }).next();
    await until(() => told.length > 0);
    cluster.listFailure = null;
    await listing;
    assert.equal(told.length, 1);
    assert.match(
      told[0] ?? "",
      /^The under store s3:\/\/b does not answer; trying until .* Ctrl-C/,
    );
  } finally {
    await session.close();
    await cluster.stop();
  }
});

test("listings, reads and writes say that they wait for a store whose folder is away", async (context) => {
  const cluster = await FakeCluster.start({ masters: 1, workers: ["w1"] });
  context.after(() => cluster.stop());
  const worker = cluster.worker("w1");
  const away = new RockpoolError("UNAVAILABLE", "/u, which is mounted at /, is not there");
  const bytes = Buffer.from("bytes");
  const calls: readonly ((files: FileSystem) => Promise<unknown>)[] = [
    (files) => files.writeFile("/f", bytes, { writeType: "CACHE_THROUGH" }),
    (files) => files.readFile("/f"),
    (files) => files.listStatus("/").next(),
  ];
  const failWith = (error: RockpoolError | null) => {
    cluster.listFailure = worker.readFailure = worker.writeFailure = error;
  };
  let seconds = 0;
  context.mock.method(Date, "now", () => 1000 * seconds++);
  for (const call of calls) {
    const told: string[] = [];
    const err = (text: string) => {
      told.push(text);
      failWith(null);
    };
    const masters = `alluxio.master.rpc.addresses=${cluster.masters}`;
    const session = new Session({ ...CONSOLE, err }, [masters]);
    context.after(() => session.close());
    failWith(away);
    await call(await session.files());
    assert.match(told.join(), /^\/u, which is mounted at \/, is not there; trying until /);
  }
});

test("the local cluster of the current folder counts before that of the installation", async () => {
  const withCluster = (port: number) => {
    const folder = mkdtempSync(join(home, "place-"));
    mkdirSync(join(folder, "data/conf"), { recursive: true });
    writeFileSync(join(folder, "data/local.json"), "{}");
    const site = join(folder, "data/conf/alluxio-site.properties");
    writeFileSync(site, `alluxio.master.rpc.addresses=localhost:${port}`);
    return folder;
  };
  const mastersIn = (cwd: string) =>
    new Session({ ...CONSOLE, home: withCluster(1), cwd }, []).masters();
  assert.deepEqual(await mastersIn(withCluster(2)), ["localhost:2"]);
  assert.deepEqual(await mastersIn(home), ["localhost:1"]);
});

test("a command says which site file it reads when ALLUXIO_CONF_DIR has none", () => {
  const cwd = besideCluster();
  const toldWith = (env: Console["env"]) => {
    const told: string[] = [];
    new Session({ ...CONSOLE, cwd, env, err: (text) => void told.push(text) }, []).loaded();
    return told.join("");
  };
  assert.match(
    toldWith({ ALLUXIO_CONF_DIR: join(home, "typo") }),
    /^warning: \S+typo \(ALLUXIO_CONF_DIR\) does not exist: \S+data.conf.alluxio-site.properties is/,
  );
  assert.match(toldWith({ ALLUXIO_CONF_DIR: cwd }), /\(ALLUXIO_CONF_DIR\) has no alluxio-site/);
  writeFileSync(join(cwd, "alluxio-env.sh"), "");
  assert.equal(toldWith({ ALLUXIO_CONF_DIR: cwd }), "");
  writeFileSync(join(cwd, "alluxio-env.sh"), "ALLUXIO_MASTER_HOSTNAME=other");
  assert.match(toldWith({ ALLUXIO_CONF_DIR: cwd }), /has no alluxio-site/);
  assert.equal(toldWith({ ALLUXIO_CONF_DIR: join(cwd, "data/conf") }), "");
  assert.equal(toldWith({ ALLUXIO_CONF_DIR: join(home, "conf") }), "");
  assert.equal(toldWith({}), "");
});

/** A folder with a local cluster, whose site file has these lines, too. */
function besideCluster(...lines: string[]): string {
  const cwd = mkdtempSync(join(home, "place-"));
  mkdirSync(join(cwd, "data/conf"), { recursive: true });
  writeFileSync(join(cwd, "data/local.json"), "{}");
  const site = ["alluxio.master.rpc.addresses=localhost:1,localhost:2", ...lines].join("\n");
  writeFileSync(join(cwd, "data/conf/alluxio-site.properties"), site);
  return cwd;
}

test("a master that -D names counts before the local cluster", async () => {
  const cwd = besideCluster();
  const mastersWith = async (...given: string[]) => {
    const definitions = given.map((text) => `alluxio.master.${text}`);
    return (await new Session({ ...CONSOLE, cwd }, definitions).masters()).join();
  };
  assert.equal(await mastersWith("hostname=other"), "other:19998");
  assert.equal(await mastersWith("address=other"), "other:19998");
  assert.equal(await mastersWith("hostname=localhost", "rpc.port=3"), "localhost:3");
  for (const given of [[], ["hostname=localhost"], ["hostname=localhost", "rpc.port=2"]])
    assert.equal(await mastersWith(...given), "localhost:1,localhost:2");
});

test("the local cluster counts unless the command line names another master", () => {
  const isLocal = (cwd: string, definitions: string[], env = {}) =>
    new Session({ ...CONSOLE, cwd, env }, definitions).loaded().siteFile?.startsWith(cwd) === true;
  const zooKeeper = ["alluxio.zookeeper.enabled=true", "alluxio.zookeeper.address=localhost:3"];
  assert.deepEqual(
    [
      isLocal(besideCluster(), ["alluxio.master.hostname=127.0.0.1"]),
      isLocal(besideCluster(), [], { ALLUXIO_JAVA_OPTS: "-Dalluxio.master.hostname=other" }),
      isLocal(besideCluster(...zooKeeper, "alluxio.master.journal.type=UFS"), []),
    ],
    [true, true, true],
  );
});

test("-D does not lead from the local cluster to the masters of a third site file", (context) => {
  const user = mkdtempSync(join(home, "user-"));
  mkdirSync(join(user, ".alluxio"));
  const site = "alluxio.master.rpc.addresses=m1:19998,m2:19998";
  writeFileSync(join(user, ".alluxio/alluxio-site.properties"), site);
  setVariable(context, "HOME", user);
  const cwd = besideCluster("alluxio.master.embedded.journal.addresses=localhost:3");
  const loadedFor = (host: string, ...more: string[]) =>
    new Session({ ...CONSOLE, cwd }, [`alluxio.master.hostname=${host}`, ...more]).loaded();
  assert.ok(loadedFor("other", "alluxio.master.rpc.addresses=10.0.0.1:19998"));
  assert.throws(() => loadedFor("other"), /-D names a master that neither the local cluster nor/);
  assert.ok(loadedFor("m2").siteFile?.startsWith(user));
  // With these site files, the list does not decide which masters are asked.
  for (const [other, list] of [
    ["alluxio.master.embedded.journal.addresses=m1:19200", ""],
    ["alluxio.zookeeper.enabled=true\nalluxio.zookeeper.address=z:2181", "10.0.0.1:19998"],
  ] as const) {
    writeFileSync(join(user, ".alluxio/alluxio-site.properties"), other);
    assert.throws(() => loadedFor("other", `alluxio.master.rpc.addresses=${list}`), /-D names a/);
  }
});
