import assert from "node:assert/strict";
import { appendFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { loadConfiguration, SITE_FILE } from "../../base/conf/load.ts";
import { prepareFolders, writeShape } from "./cluster_files.ts";
import { DEFAULT_SHAPE, planNodes } from "./plan.ts";
import { endTrialAccess, saveSecurity, secureDefinitions } from "./security.ts";

const TLS = "alluxio.network.tls.enabled";

function setUp(context: TestContext, ...definitions: readonly string[]) {
  const dir = mkdtempSync(join(tmpdir(), "local-security-"));
  context.after(() => rmSync(dir, { recursive: true }));
  const shape = { ...DEFAULT_SHAPE, portOffset: 7 };
  prepareFolders(dir, shape);
  writeShape(dir, shape);
  return {
    cluster: { dir, nodes: planNodes(shape), mainScript: "", definitions },
    set: (node: string, line: string) =>
      appendFileSync(join(dir, node, "conf", SITE_FILE), `${line}\n`),
    get(node: string, name: string) {
      const confDir = join(dir, node, "conf");
      return loadConfiguration({
        kind: "client",
        definitions: [],
        variables: {},
        home: "/opt/rockpool",
        confDir,
      }).configuration.text(name);
    },
  };
}

test("nodes inherit the cluster's security settings, and no others", (context) => {
  const { set, get } = setUp(context);
  set(".", `${TLS}=true\nrockpool.security.token=secret\nalluxio.debug=true`);
  assert.equal(get("worker-2", TLS), "true");
  assert.equal(get("worker-2", "rockpool.security.token"), null);
  assert.equal(get("worker-2", "alluxio.debug"), "false");
});

test("saved settings replace those of single nodes", (context) => {
  const { cluster, set, get } = setUp(context, `${TLS}=true`, "alluxio.debug=true");
  set("master-2", `${TLS} = \\\n  false`);
  saveSecurity(cluster);
  assert.deepEqual([get(".", TLS), get("master-2", TLS)], ["true", "true"]);
  assert.equal(get(".", "alluxio.debug"), "false");
});

test("anonymous edge reads end once logins are required", (context) => {
  const { cluster, set, get } = setUp(context);
  const anonymousUser = () => {
    for (const node of cluster.nodes) endTrialAccess(cluster, node);
    return get("master-1", "rockpool.edge.anonymous.user");
  };
  assert.equal(anonymousUser(), "anonymous");
  set(".", "alluxio.security.authentication.type=CUSTOM");
  assert.equal(anonymousUser(), null);
});

test("each cluster has its own S3 keys, proxy port and logs", (context) => {
  const { cluster, get, set } = setUp(context);
  for (const node of [".", "worker-1"]) {
    assert.equal(get(node, "rockpool.s3.keys.path"), join(cluster.dir, "conf/s3-keys"));
    assert.equal(get(node, "rockpool.s3.bind.host"), "127.0.0.1");
  }
  assert.equal(get(".", "alluxio.proxy.web.port"), "40006");
  assert.equal(get(".", "alluxio.logs.dir"), join(cluster.dir, "logs"));
  set(".", "alluxio.work.dir=/srv");
  assert.equal(get(".", "alluxio.logs.dir"), "/srv/logs");
});

test("securing ends every anonymous user, and saves settings of authorization", (context) => {
  const { cluster, set, get } = setUp(context);
  const users = ["rockpool.rest.user", "rockpool.s3.anonymous.user"];
  const umask = "alluxio.security.authorization.permission.umask";
  for (const name of users) set(".", `${name}=guest`);
  saveSecurity({ ...cluster, definitions: [...secureDefinitions(cluster), `${umask}=077`] });
  for (const name of users) assert.equal(get(".", name), "");
  assert.equal(get("master-1", umask), "077");
});
