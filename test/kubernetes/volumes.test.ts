/**
 * The chart and its volumes, with TLS and logins, on the cluster that `kubectl` and `helm` reach.
 * docs/guide/kubernetes.md says what that needs. The suite installs into a namespace of its own.
 * @module
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

const { KUBE_IMAGE: image = "", KUBE_VALUES: valuesFile = "" } = process.env;
const NAMESPACE = `rockpool-${randomBytes(3).toString("hex")}`;
const DRIVER = `${NAMESPACE}.csi.rockpool`;
const APPS = ["app-0", "app-1"];
const TIMEOUT_S = 300;
const POLL_MS = 2000;

async function run(program: string, words: readonly string[], input?: object): Promise<string> {
  const running = promisify(execFile)(program, ["--namespace", NAMESPACE, ...words]);
  running.child.stdin?.end(JSON.stringify(input));
  return (await running).stdout.trim();
}

const kubectl = (...words: readonly string[]) => run("kubectl", words);
const shell = (pod: string, script: string) => kubectl("exec", pod, "--", "sh", "-ec", script);
const rollout = (name: string) => kubectl("rollout", "status", `--timeout=${TIMEOUT_S}s`, name);
const podsOf = async (component: string) =>
  (await kubectl("get", "pods", "-oname", `-lapp.kubernetes.io/component=${component}`)).split(
    "\n",
  );

function helmUpgrade(...flags: readonly string[]): Promise<string> {
  const colon = image.lastIndexOf(":");
  const resources = { requests: { cpu: "100m" } };
  const claims = { files: { path: "/ann" }, shown: { path: "/ann", readOnly: true } };
  const values = {
    image: { repository: image.slice(0, colon), tag: image.slice(colon + 1) },
    masters: { resources },
    workers: { resources, cacheGiB: 1, medium: "memory" },
    security: { tls: "required", logins: true },
    csi: { enabled: true, driverName: DRIVER, claims, provisioning: { enabled: false } },
  };
  const words = ["upgrade", "--install", "--create-namespace", "rockpool", "deploy/helm/rockpool"];
  return run("helm", [...words, "--values", "-", "--values", valuesFile, ...flags], values);
}

async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  for (const endMs = performance.now() + 1000 * TIMEOUT_S; !(await holds()); await sleep(POLL_MS))
    assert.ok(performance.now() < endMs, `timed out until ${what}`);
}

/** A pod without privileges. Those of one group run on different nodes. */
async function startPod(
  name: string,
  group: string,
  claimName: string,
  script: string,
): Promise<void> {
  const apart = {
    topologyKey: "kubernetes.io/hostname",
    labelSelector: { matchLabels: { group } },
  };
  const container = {
    name,
    image,
    imagePullPolicy: "IfNotPresent",
    command: ["perl", "-e", script],
    securityContext: {
      runAsUser: 4321,
      allowPrivilegeEscalation: false,
      capabilities: { drop: ["ALL"] },
    },
    volumeMounts: [{ name: "data", mountPath: "/data" }],
  };
  const spec = {
    restartPolicy: "Never",
    terminationGracePeriodSeconds: 1,
    affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [apart] } },
    containers: [container],
    volumes: [{ name: "data", persistentVolumeClaim: { claimName } }],
  };
  await run("kubectl", ["create", "-f", "-"], {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, labels: { group } },
    spec,
  });
  await kubectl("wait", "--for=condition=Ready", `--timeout=${TIMEOUT_S}s`, `pod/${name}`);
}

/** The numbers of the lines that a workload has reported so. Fails if it has died. */
async function reported(app: string, outcome: "ok" | "lost"): Promise<string[]> {
  const lines = (await kubectl("logs", app)).split("\n");
  for (const line of lines) assert.match(line, /^((ok|lost) \d+|stopped|)$/, app);
  return lines
    .filter((line) => line.startsWith(outcome))
    .map((line) => line.slice(outcome.length + 1));
}

async function requireProgressAndLocks(): Promise<void> {
  await Promise.all(
    APPS.map(async (app) => {
      const { length } = await reported(app, "ok");
      await until(`${app} appends`, async () => (await reported(app, "ok")).length > length + 1);
    }),
  );
  for (const [at, app] of APPS.entries())
    assert.equal(await shell(app, `flock -n -E 9 /data/${APPS[1 - at]}.lock true || echo $?`), "9");
}

async function withoutLoss(disturb: () => Promise<unknown>): Promise<void> {
  const losses = () => Promise.all(APPS.map((app) => reported(app, "lost")));
  const earlier = await losses();
  await disturb();
  await requireProgressAndLocks();
  assert.deepEqual(await losses(), earlier);
}

assert.ok(
  image.includes(":") && valuesFile !== "",
  "Set KUBE_IMAGE=REPOSITORY:TAG, and KUBE_VALUES to a values file with an empty under store",
);

describe("pods on two nodes read, append and hold a lock", () => {
  before(async () => {
    await helmUpgrade();
    for (const kind of ["master", "worker"]) await rollout(`statefulset/rockpool-${kind}`);
    const said = await shell(
      "rockpool-master-0",
      "rockpool fs mkdir /ann; rockpool fs chown ann /ann; rockpool token add ann",
    );
    const token = /rpt_\S+/.exec(said)?.[0] ?? assert.fail(said);
    await kubectl(
      "create",
      "secret",
      "generic",
      "rockpool-login",
      "--from-literal=user=ann",
      `--from-literal=token=${token}`,
    );
    const workload = readFileSync("test/kubernetes/workload.pl", "utf8");
    await Promise.all(APPS.map((app) => startPod(app, "app", "rockpool-files", workload)));
    await requireProgressAndLocks();
  });
  after(async () => {
    await kubectl("delete", "pods", "--selector=group", `--timeout=${TIMEOUT_S}s`);
    const inUse = () => kubectl("get", "nodes", "-ojsonpath={..volumesInUse}");
    await until("the volumes are unmounted", async () => !(await inUse()).includes(DRIVER));
    await run("helm", ["uninstall", "rockpool"]);
    await kubectl("delete", "namespace", NAMESPACE, "--wait=false");
  });

  test("by the workers of their own nodes", async () => {
    const nodeOf = (pod: string) => kubectl("get", pod, "-ojsonpath={.spec.nodeName}");
    const workerNodes = await Promise.all((await podsOf("worker")).map(nodeOf));
    for (const app of APPS) {
      const node = await nodeOf(`pod/${app}`);
      const said = await shell("rockpool-master-0", `rockpool fs location /ann/${app}.pages`);
      const used = Number(/rockpool-worker-(\d)/.exec(said)?.[1]);
      if (workerNodes.includes(node)) assert.equal(workerNodes[used], node, said);
    }
  });

  test("while the mounts' processes are killed", async () => {
    const kill = `read pid rest <"$(ls /state/*/mount/server.pid)"; kill -9 $pid`;
    for (const keeper of await podsOf("csi-keeper"))
      await shell(keeper, `if [ -d /state/*/mount ]; then ${kill}; fi`);
    await requireProgressAndLocks();
    const logs = await kubectl("logs", "--tail=-1", "-lapp.kubernetes.io/component=csi-node");
    assert.equal(logs.match(/\bresumed\b/g)?.length, APPS.length, logs);
  });

  test("while the driver is upgraded", () =>
    withoutLoss(async () => {
      const old = await podsOf("csi-node");
      await helmUpgrade("--set=csi.resources.requests.cpu=101m");
      await rollout("daemonset/rockpool-csi-node");
      await kubectl("wait", "--for=delete", `--timeout=${TIMEOUT_S}s`, ...old);
    }));

  test("while a worker's pod is deleted", () =>
    withoutLoss(async () => {
      await kubectl("delete", "pod", "rockpool-worker-0");
      await rollout("statefulset/rockpool-worker");
    }));

  test("while the leader's pod is deleted", () =>
    withoutLoss(async () => {
      const answer = await shell("app-0", "curl -s http://rockpool:19999/leader");
      await kubectl("delete", "pod", /rockpool-master-\d/.exec(answer)?.[0] ?? assert.fail(answer));
      await rollout("statefulset/rockpool-master");
    }));

  test("while an upgrade with an invalid property is refused", async () => {
    await assert.rejects(
      helmUpgrade("--set=properties.alluxio.user.file.writetype.default=MISTYPED"),
      /check-properties/,
    );
    assert.match(await kubectl("logs", "rockpool-check-properties"), /error: .*MISTYPED/);
    assert.doesNotMatch(await kubectl("get", "configmap", "rockpool", "-oyaml"), /MISTYPED/);
  });

  test("none has ended, and a new read-only mount has each acknowledged line once", async (t) => {
    for (const app of APPS) {
      await shell(app, "touch /tmp/stop");
      await until(`${app} stops`, async () => (await kubectl("logs", app)).endsWith("stopped"));
    }
    await startPod("reader", "reader", "rockpool-shown", "sleep");
    const lines = (await shell("reader", "cat /data/log")).split("\n");
    assert.equal(new Set(lines).size, lines.length);
    for (const app of APPS) {
      const acknowledged = await reported(app, "ok");
      assert.deepEqual(
        acknowledged.filter((n) => !lines.includes(`${app} ${n}`)),
        [],
      );
      t.diagnostic(
        `${app}: ${acknowledged.length} acknowledged, ${(await reported(app, "lost")).length} EIO`,
      );
    }
    await assert.rejects(shell("reader", "rm -f /data/log"), /Read-only file system/);
  });
});
