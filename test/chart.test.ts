/** The Helm chart as `helm template` renders it. Upgrades ask a stand-in for Kubernetes' API. */
import assert from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cp, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { devNull, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { describe, type TestContext, test } from "node:test";
import { promisify } from "node:util";

const skip = spawnSync("helm", ["version"]).status === 0 ? false : "the program helm is missing";

const CHART = "deploy/helm/rockpool";

const render = (values: object, ...flags: readonly string[]) => renderAt(CHART, values, flags);

const withoutKey = (text: string) => text.replace(/secrets\.key: .*/, "");

async function renderAt(chart: string, values: object, flags: readonly string[] = []) {
  const words = ["template", "rockpool", chart, "--values", "-", ...flags];
  const env = { PATH: process.env["PATH"], HOME: resolve("dist/tests/helm"), KUBECONFIG: devNull };
  const run = promisify(execFile)("helm", words, { env });
  run.child.stdin?.end(JSON.stringify({ underStore: "s3://bucket/", ...values }));
  return (await run).stdout;
}

/** An API with one worker, which was installed with 23Gi. @returns the flags that lead helm there */
async function installed(
  t: TestContext,
  volumeSize: string,
  more: Record<string, object> = {},
): Promise<readonly string[]> {
  const claim = (storage: string) => ({
    kind: "PersistentVolumeClaim",
    spec: { resources: { requests: { storage } } },
  });
  const offering = (groupVersion: string, ...kinds: readonly string[]) => ({
    groupVersion,
    resources: kinds.map((kind) => ({ kind, name: `${kind.toLowerCase()}s`, namespaced: true })),
  });
  const group = (name: string) => ({
    name,
    versions: [{ groupVersion: `${name}/v1`, version: "v1" }],
  });
  const pages: Record<string, object> = {
    ...more,
    "/version": { major: "1", minor: "30", gitVersion: "v1.30.0" },
    "/api": { versions: ["v1"] },
    "/apis": { groups: [group("apps"), group("policy"), group("networking.k8s.io")] },
    "/apis/policy/v1": offering("policy/v1", "PodDisruptionBudget"),
    "/api/v1": offering("v1", "ConfigMap", "Secret", "Service", "Pod", "PersistentVolumeClaim"),
    "/apis/networking.k8s.io/v1": offering("networking.k8s.io/v1", "NetworkPolicy"),
    "/apis/apps/v1": offering("apps/v1", "StatefulSet"),
    "/api/v1/namespaces/default/persistentvolumeclaims/data-rockpool-worker-0": claim(volumeSize),
    "/apis/apps/v1/namespaces/default/statefulsets/rockpool-worker": {
      kind: "StatefulSet",
      spec: { volumeClaimTemplates: [claim("23Gi")] },
    },
  };
  const server = createServer(({ url = "" }, response) => {
    const page = pages[url.replace(/\?.*/, "")];
    response.writeHead(page === undefined ? 404 : 200, { "content-type": "application/json" });
    response.end(JSON.stringify(page));
  });
  t.after(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  return [
    "--dry-run=server",
    "--is-upgrade",
    "--disable-openapi-validation",
    `--kube-apiserver=http://127.0.0.1:${port}`,
  ];
}

describe("the Helm chart", { skip }, () => {
  /** This chart with other default values, as `--reuse-values` renders it. */
  async function reusing(t: TestContext, change: (values: string) => string): Promise<string> {
    const chart = await mkdtemp(join(tmpdir(), "rockpool-chart-"));
    t.after(() => rm(chart, { recursive: true }));
    await cp(CHART, chart, { recursive: true });
    const path = join(chart, "values.yaml");
    await writeFile(path, change(await readFile(path, "utf8")));
    return chart;
  }

  test("--reuse-values of the last release gives the same objects as a new installation", async (t) => {
    const values = await readFile("test/fixtures/chart/values-3efe416.yaml", "utf8");
    const chart = await reusing(t, () => values);
    for (const values of [
      {},
      { workers: { dataMemory: "2Gi" } },
      { csi: { enabled: true } },
      { s3: { enabled: true, keysSecretName: "keys" } },
    ])
      assert.equal(withoutKey(await renderAt(chart, values)), withoutKey(await render(values)));
  });

  test("--reuse-values of a chart whose values have no version is refused", async (t) => {
    const chart = await reusing(t, (values) => values.replace(/^valuesVersion.*/m, ""));
    await assert.rejects(renderAt(chart, {}), /--reset-then-reuse-values/);
  });

  test("a folder as under store needs a volume", async () => {
    const underStore = "/srv/under";
    await assert.rejects(render({ underStore }), /on no shared volume/);
    const underVolume = { persistentVolumeClaim: { claimName: "files" } };
    assert.match(await render({ underStore, underVolume }), /mountPath: \/srv\/under/);
    assert.match(
      await render({ underStore, extraVolumeMounts: [{ name: "nfs", mountPath: "/srv" }] }),
      /root.ufs=\/srv\/under/,
    );
  });

  test("both kinds of pods get probes, restrictions, an identity and additions", async () => {
    const text = await render({
      serviceAccount: { create: true, annotations: { role: "files" } },
      podAnnotations: { team: "data" },
      podLabels: { identity: true },
      extraEnv: [{ name: "KRB5_CONFIG", value: "/keys/krb5.conf" }],
      extraVolumes: [{ name: "keys", secret: { secretName: "keytabs" } }],
      extraVolumeMounts: [{ name: "keys", mountPath: "/keys" }],
    });
    assert.match(text, /kind: ServiceAccount\n.*role: files/s);
    for (const line of [
      "httpGet: {path: /livez, port: web}",
      "enableServiceLinks: false",
      "seccompProfile: {type: RuntimeDefault}",
      "serviceAccountName: rockpool",
      "team: data",
      'identity: "true"',
      "name: KRB5_CONFIG",
      "secretName: keytabs",
      "mountPath: /keys",
    ])
      assert.equal(text.split(line).length - 1, 2, line);
  });

  test("properties keep their values", async () => {
    const properties = { a: 134_217_728, b: 0.95, c: false, d: "1e3" };
    assert.match(await render({ properties }), / a=134217728\s+b=0.95\s+c=false\s+d=1e3\n/);
  });

  test("memory requests follow from the budgets and threads, unless they are set", async () => {
    const sizes = async (values: object) => {
      const text = await render({ ...values, csi: { enabled: true } });
      const worker = text.slice(text.indexOf("- name: worker\n"));
      const budget = /data.memory=(\d+)MB/.exec(worker)?.[1];
      return [budget, /requests:.*?memory: (\w+)/s.exec(worker)?.[1]].join(" ");
    };
    assert.equal(await sizes({}), `1024 ${256 + 16 * 16 + 1024}Mi`);
    assert.equal(
      await sizes({ properties: { "rockpool.data.threads": 0 } }),
      `1024 ${256 + 1024}Mi`,
    );
    const properties = { "rockpool.data.memory": "128MB" };
    assert.equal(await sizes({ properties }), `128 ${256 + 4 * 16 + 128}Mi`);
    const referred = { "rockpool.data.memory": `\${rockpool.worker.fetch.memory}` };
    await assert.rejects(sizes({ properties: referred }), /Write that property as a size/);
    const gibibyte = { "rockpool.data.memory": "1GiB" };
    assert.equal(await sizes({ properties: gibibyte }), await sizes({}));
    assert.equal(await sizes({ workers: { resources: { limits: null } } }), await sizes({}));
    const fetches = { "rockpool.worker.fetch.memory": "1409MB" };
    assert.equal(await sizes({ properties: fetches }), `2024 ${256 + 16 * 16 + 2024}Mi`);
    const resources = (kind: string) => ({
      workers: { resources: { [kind]: { memory: "400Mi" } } },
    });
    assert.equal(await sizes(resources("requests")), "1024 400Mi");
    assert.equal(await sizes(resources("limits")), "200 400Mi");
    const driver = await render({ csi: { enabled: true, busyMounts: 2 } });
    assert.match(driver, new RegExp(`"memory":"${128 + 2 * (256 + 16 * 16 + 512)}Mi"`));
  });

  test("the node decides on data threads, and a removed value is refused", async () => {
    assert.doesNotMatch(await render({}), /data\.threads/);
    await assert.rejects(render({ workers: { readerProcesses: 0 } }), /readerProcesses/);
  });

  test("a cache in RAM is requested once, and must fit into the limit", async () => {
    const inRam = (resources: object) => render({ workers: { medium: "memory", resources } });
    assert.match(await inRam({}), /memory: 25088Mi/);
    assert.match(await inRam({ limits: { memory: "24064Mi" } }), /data.memory=256MB/);
    assert.match(await inRam({ requests: { memory: "30G" } }), /memory: 30G\n/);
    await assert.rejects(inRam({ limits: { memory: "1.5Gi" } }), /Raise it to 24064Mi/);
  });

  test("an upgrade keeps the claim template, and the cache within its volumes", async (t) => {
    const upgrade = async (cacheGiB: number, volumeSize: string, replicas = 1) =>
      render({ workers: { cacheGiB, replicas } }, ...(await installed(t, volumeSize)));
    assert.match(await upgrade(10, "23Gi"), /storage: 23Gi/);
    await assert.rejects(upgrade(40, "23Gi"), /patch pvc data-rockpool-worker-0 .*45Gi/);
    assert.match(await upgrade(40, "45Gi"), /storage: 23Gi/);
    await assert.rejects(upgrade(40, "45Gi", 2), /--cascade=orphan/);
    assert.match(await render({ workers: { storage: "1Ti" } }), /storage: 1Ti/);
  });

  test("nested properties and lists are flattened, and mistyped values refused", async () => {
    const text = await render(
      { properties: { "a.b": 1 } },
      "--set",
      "properties.a.b=2,properties.a.c={x,y}",
    );
    assert.match(text, / a\.b=2\s+a\.c=x,y\n/);
    await assert.rejects(render({ workers: { replica: 3 } }), /replica/);
    await assert.rejects(render({ workers: { medium: "ssd" } }), /medium/);
  });

  test("an upgrade keeps a majority of masters and their volumes, and checks new properties", async (t) => {
    const core = "/api/v1/namespaces/default";
    const claim = {
      kind: "PersistentVolumeClaim",
      spec: { resources: { requests: { storage: "10Gi" } } },
    };
    const pod = { kind: "Pod", status: { conditions: [{ type: "Ready", status: "True" }] } };
    const upgrade = async (ready: readonly number[], values = {}) =>
      render(
        values,
        ...(await installed(t, "23Gi", {
          "/apis/apps/v1/namespaces/default/statefulsets/rockpool-master": {
            kind: "StatefulSet",
            spec: { replicas: 3, volumeClaimTemplates: [claim] },
          },
          [`${core}/persistentvolumeclaims/data-rockpool-master-0`]: claim,
          [`${core}/configmaps/rockpool`]: {
            kind: "ConfigMap",
            data: { "alluxio-site.properties": "a=b" },
          },
          ...Object.fromEntries(ready.map((at) => [`${core}/pods/rockpool-master-${at}`, pod])),
        })),
      );
    assert.match(await upgrade([1, 2]), /partition: 3/);
    assert.match(await upgrade([0, 1]), /partition: 0.*hook: pre-upgrade/s);
    await assert.rejects(
      upgrade([], { masters: { storage: "20Gi" } }),
      /patch pvc data-rockpool-master-0 .*20Gi/,
    );
  });

  test("an uninstall drains first, and no hook gets a sidecar", async (t) => {
    const maps = "/api/v1/namespaces/default/configmaps";
    const flags = await installed(t, "23Gi", {
      [maps]: { kind: "ConfigMapList", items: [] },
      [`${maps}/rockpool`]: { kind: "ConfigMap", data: { "alluxio-site.properties": "a=b" } },
    });
    const text = await render({ podLabels: { "sidecar.istio.io/inject": true } }, ...flags);
    assert.match(text, /hook: pre-delete.*args: \[fsadmin, drain/s);
    const script = /- \|\n( +rockpool "\$@".*?exit 1)/s.exec(text)?.[1];
    const drain = (exit: number) =>
      spawnSync("sh", ["-c", `rockpool() { return ${exit}; }\n${script}`]);
    assert.deepEqual([drain(0).status, drain(3).status], [0, 1]);
    assert.match(`${drain(3).stdout}`, /helm rollback --namespace default rockpool 1\n/);
    const hooks = text.split("\n---").filter((one) => one.includes("helm.sh/hook:"));
    assert.deepEqual(
      hooks.flatMap((hook) => hook.match(/(?<=istio.io\/inject: ).*/g)),
      ['"false"', '"false"'],
    );
  });

  test("only bucket.yaml opens a bucket to all users", async () => {
    const opened = await render({}, "--values", "deploy/helm/bucket.yaml");
    const usual = await render({ csi: { enabled: true } });
    for (const line of ["default.mode=0777", "root.mode=0777", "supergroup=root", '"user":""'])
      assert.deepEqual([opened.includes(line), usual.includes(line)], [true, false], line);
    assert.match(usual, /kind: ResourceQuota.*values: \[system-node-critical\]/s);
  });

  test("with logins, nodes get no key, and volumes need a Secret", async () => {
    await assert.rejects(render({ security: { logins: true } }), /needs security.tls=required/);
    const text = await render({
      security: { tls: "required", logins: true },
      csi: { enabled: true },
    });
    const driver = text.split("\n---").find((one) => one.includes("name: rockpool-csi-node")) ?? "";
    assert.match(driver, /ca\.pem/);
    assert.doesNotMatch(driver, /key\.pem|secrets\.key/);
    for (const line of [
      /type=CUSTOM/,
      /nodeStageSecretRef.*rockpool-login/,
      /secret-name: rockpool-login/,
    ])
      assert.match(text, line);
  });

  test("the cluster key is generated once, and reaches masters, workers and the driver", async (t) => {
    const keyIn = (text: string) => /^ {2}secrets\.key: (.*)$/m.exec(text)?.[1] ?? "";
    const text = await render({ csi: { enabled: true } });
    assert.match(atob(keyIn(text)), /^[0-9a-f]{64}\n$/);
    assert.equal(text.split("secret: {name: rockpool-key,").length - 1, 4);
    for (const name of ["rockpool-key", "rockpool-tls"]) {
      const secret = { kind: "Secret", data: { "secrets.key": "a2VwdA==" } };
      const flags = await installed(t, "23Gi", {
        [`/api/v1/namespaces/default/secrets/${name}`]: secret,
      });
      assert.equal(keyIn(await render({}, ...flags)), "a2VwdA==", name);
    }
    const own = await render({ security: { keySecretName: "mine" } });
    assert.deepEqual([keyIn(own), own.includes("secret: {name: mine,")], ["", true]);
  });

  test("only masters reach the journal, and only listed namespaces the RPC ports", async () => {
    const clients = [{ namespaceSelector: { matchLabels: { team: "data" } } }];
    const text = await render({ networkPolicy: { clients } });
    assert.match(
      text,
      /port: 19200\}\]\n +from:\n +- podSelector:\n(.*\n){3} +\S+component: master\n/,
    );
    assert.ok(
      text.includes(`29999}]\n      from: ${JSON.stringify([{ podSelector: {} }, ...clients])}`),
    );
    assert.doesNotMatch(await render({ networkPolicy: { enabled: false } }), /NetworkPolicy/);
  });

  test("the default claim and provisioning can be left out", async () => {
    for (const files of [false, null]) {
      const csi = { enabled: true, claims: { files }, provisioning: { enabled: false } };
      assert.doesNotMatch(await render({ csi }), /kind: (PersistentVolume|StorageClass)/);
    }
  });

  test("the S3 API has a Service, a port and keys", async () => {
    const text = await render({ s3: { enabled: true, keysSecretName: "keys" } });
    for (const line of [
      "name: rockpool-s3",
      "targetPort: s3",
      "{name: s3, containerPort: 39999}",
      "rockpool.s3.port=39999",
      "secretName: keys",
    ])
      assert.ok(text.includes(line), line);
    await assert.rejects(render({ s3: { enabled: true } }), /Set s3.keysSecretName/);
  });
});
