/**
 * The CSI driver and its keeper as processes, called as Kubernetes calls them, and by csi-sanity.
 * @module
 */
import assert from "node:assert/strict";
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdtemp, open, readdir, readFile, rm, statfs, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, before, describe, type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { Client, credentials, status } from "@grpc/grpc-js";
import { FileSystem } from "../../src/client/file_system.ts";
import { StagedVolume } from "../../src/front_ends/csi/staged_volume.ts";
import { allMounts, detach } from "../../src/front_ends/fuse/kernel/mount_point.ts";
import { Controller, Node, type StageRequestInit } from "../../src/network/proto/gen/csi.ts";
import type { MethodShape } from "../../src/network/rpc/service.ts";
import { LocalCluster } from "./local_cluster.ts";
import { buildRelease, hasRelease, LAST_RELEASE } from "./released_build.ts";
import { hasProgram, reasonNotToMount } from "./this_host.ts";

const run = promisify(execFile);
const SANITY_VERSION = "v5.6.0";
const MiB = 1024 * 1024;
const capability = { mount: {}, accessMode: { mode: 5 } };
const { CreateVolume, DeleteVolume, ControllerExpandVolume } = Controller.methods;
const {
  NodeStageVolume,
  NodeUnstageVolume,
  NodePublishVolume,
  NodeUnpublishVolume,
  NodeGetVolumeStats,
} = Node.methods;
const mapOf = (entries: Record<string, string>) => new Map(Object.entries(entries));

describe("the CSI driver", { skip: reasonNotToMount() }, () => {
  let cluster: LocalCluster;
  let files: FileSystem;
  let dir: string;
  let driver: ChildProcess;
  let metricsPort: string | undefined;
  const children: ChildProcess[] = [];
  const text = async (path: string) => Buffer.from(await files.readFile(path)).toString();

  /** In a process group of its own, which stands for its container. */
  async function start(kind: string, program = "bin/rockpool"): Promise<ChildProcess> {
    const words = [
      kind,
      `-Dalluxio.work.dir=${dir}`,
      ...["enabled=true", "bind.host=127.0.0.1", "port=0"].map(
        (one) => `-Dalluxio.fuse.web.${one}`,
      ),
      `-Dalluxio.master.rpc.addresses=${cluster.masters.join()}`,
    ];
    const child = spawn(process.execPath, [program, ...words], {
      detached: true,
      stdio: ["ignore", "pipe", "inherit"],
    });
    children.push(child);
    let log = "";
    child.stdout.on("data", (bytes) => {
      log += bytes;
    });
    await cluster.until(`${kind} has started`, () => {
      assert.equal(child.exitCode, null, log);
      if (kind === "csi") metricsPort = /metricsServed port=(\d+)/.exec(log)?.[1];
      return /\bstarted\b/.test(log);
    });
    return child;
  }

  async function kill(child: ChildProcess): Promise<void> {
    if (child.exitCode !== null || child.signalCode !== null) return;
    process.kill(-(child.pid ?? assert.fail()), "SIGKILL");
    await once(child, "exit");
  }

  function call<Q, S, QInit, SInit>(
    method: MethodShape<Q, S, QInit, SInit>,
    request: NoInfer<QInit>,
  ): Promise<S> {
    const client = new Client(`unix://${dir}/csi.sock`, credentials.createInsecure(), {
      "grpc.use_local_subchannel_pool": 1,
    });
    const encode = (value: QInit) => Buffer.from(method.request.encode(value));
    return new Promise<S>((done, fail) =>
      client.makeUnaryRequest(
        method.path,
        encode,
        method.response.decode,
        request,
        (error, answer) => (error ? fail(error) : done(answer as S)),
      ),
    ).finally(() => client.close());
  }

  /** @returns a function that publishes it */
  async function stage(t: TestContext, volumeId: string, more: StageRequestInit = {}) {
    const stagingPath = await mkdtemp(join(dir, "staging-"));
    const targets: string[] = [];
    await call(NodeStageVolume, { volumeId, stagingPath, capability, ...more });
    t.after(async () => {
      for (const path of targets) await call(NodeUnpublishVolume, { volumeId, path });
      await call(NodeUnstageVolume, { volumeId, path: stagingPath });
      assert.deepEqual(StagedVolume.all(join(dir, "csi")), []);
    });
    return async (isReadOnly = false) => {
      const targetPath = `${stagingPath}-${targets.length}`;
      targets.push(targetPath);
      await call(NodePublishVolume, { volumeId, stagingPath, targetPath, capability, isReadOnly });
      return targetPath;
    };
  }

  async function create(name: string): Promise<string> {
    const request = { name, capabilities: [capability], capacityRange: { requiredBytes: MiB } };
    return (await call(CreateVolume, request)).volume.volumeId;
  }

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), "rockpool-csi-"));
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    files = await FileSystem.connect({ masters: cluster.masters });
    driver = await start("csi");
  });
  after(async () => {
    await Promise.all(children.map(kill));
    for (const { folder } of allMounts()) if (folder.startsWith(`${dir}/`)) await detach(folder);
    await files?.close();
    await cluster?.stop();
    await rm(dir, { recursive: true });
  });

  test("passes csi-sanity", async (t) => {
    const GOBIN = resolve(
      process.env["ROCKPOOL_CACHE"] ?? ".cache",
      `csi-sanity-${SANITY_VERSION}`,
    );
    const sanity = join(GOBIN, "csi-sanity");
    if (!existsSync(sanity)) {
      if (!(await hasProgram("go"))) return t.skip("the program go is missing");
      const module = `github.com/kubernetes-csi/csi-test/v5/cmd/csi-sanity@${SANITY_VERSION}`;
      await run("go", ["install", module], { env: { ...process.env, GOBIN } });
    }
    const words = [
      `--csi.endpoint=unix://${dir}/csi.sock`,
      `--csi.mountdir=${dir}/target`,
      `--csi.stagingdir=${dir}/staging`,
      "--ginkgo.no-color",
    ];
    const { stdout } = await run(sanity, words).catch((error) =>
      assert.fail(error.stdout + error.stderr),
    );
    t.diagnostic(
      /SUCCESS! -- [1-9]\d Passed \| 0 Failed.*/.exec(stdout)?.[0] ?? assert.fail(stdout),
    );
  });

  test("a provisioned volume has a quota that can grow, statistics, and the user of its Secret", async (t) => {
    const volumeId = await create("pvc-1");
    const publish = await stage(t, volumeId, { secrets: mapOf({ user: "ann" }) });
    const [path, readOnly] = [await publish(), await publish(true)];
    await assert.rejects(writeFile(`${path}/f`, Buffer.alloc(2 * MiB)), { errno: -122 });
    await call(ControllerExpandVolume, { volumeId, capacityRange: { requiredBytes: 3 * MiB } });
    await writeFile(`${path}/f`, Buffer.alloc(2 * MiB));
    assert.equal((await files.getStatus("/volumes/pvc-1/f")).owner, "ann");
    assert.deepEqual(await readdir(readOnly), ["f"]);
    await assert.rejects(rm(`${readOnly}/f`), { code: "EROFS" });
    const { usage } = await call(NodeGetVolumeStats, { volumeId, path });
    assert.deepEqual(usage, [{ total: 3 * MiB, used: 2 * MiB, available: MiB, unit: 1 }]);
  });

  test("a pod does not follow an open directory out of its volume", async (t) => {
    await files.createDirectory("/inside/d");
    const publish = await stage(t, "confined", { attributes: mapOf({ path: "/inside" }) });
    const directory = await open(`${await publish()}/d`);
    await files.rename("/inside/d", "/outside");
    await files.writeFile("/outside/secret", "x");
    const read = readFile(`/proc/self/fd/${directory.fd}/secret`).finally(() => directory.close());
    await assert.rejects(read, { code: "ENOENT" });
  });

  test("the driver serves the metrics of its mounts", async (t) => {
    await files.createDirectory("/watched");
    await stage(t, "watched", { attributes: mapOf({ path: "/watched" }) });
    await cluster.until("the volume has series", async () => {
      const page = await fetch(`http://127.0.0.1:${metricsPort}/metrics/prometheus/`);
      return /^Rockpool_BufferBytes\{volume="\/watched \w{8}"\} \d+$/m.test(await page.text());
    });
  });

  test("only what the driver has provisioned is reused or deleted", async () => {
    const [own, replaced] = [await create("own"), await create("replaced")];
    await files.rename("/volumes/replaced", "/volumes/renamed");
    const kept = ["theirs", "replaced", "renamed"];
    for (const name of ["own", ...kept]) await files.writeFile(`/volumes/${name}/f`, name);
    await assert.rejects(create("theirs"), { code: status.ALREADY_EXISTS });
    const others = [
      "/volumes/theirs",
      "provisioned:/volumes/theirs",
      "provisioned:/volumes/renamed",
      "provisioned:/volumes",
    ];
    for (const volumeId of [own, replaced, ...others]) await call(DeleteVolume, { volumeId });
    assert.equal(await files.exists("/volumes/own"), false);
    for (const name of kept) assert.equal(await text(`/volumes/${name}/f`), name);
  });

  test("a mistaken volume is refused with the reason", async (t) => {
    await assert.rejects(stage(t, "v"), /set volumeAttributes.path/);
    await assert.rejects(stage(t, "v", { attributes: mapOf({ paht: "/" }) }), /"paht"/);
    const attributes = mapOf({ path: "/missing" });
    await assert.rejects(stage(t, "v", { attributes }), /NOT_FOUND.*\/missing/);
    await assert.rejects(
      stage(t, "v", { attributes, capability: { mount: { mountFlags: ["fast"] } } }),
      /mountOptions.*"fast"/,
    );
  });

  test("an open file outlives the driver and the keeper, but not both at once", async (t) => {
    await files.writeFile("/static/f", "old");
    const publish = await stage(t, "static", { attributes: mapOf({ path: "/static" }) });
    const path = await publish();
    const { state } = StagedVolume.of(join(dir, "csi"), "static");
    const startKeeper = async () => {
      const child = await start("csi-keeper");
      await cluster.until("it holds the mount", () => state.running("keeper") !== null);
      return child;
    };
    let keeper = await startKeeper();
    const old = driver;
    driver = await start("csi");
    // In another process, since a child of this one would close the file, and so wait for the mount.
    const writer = spawn("perl", [
      "-e",
      'open(F, ">", shift); syswrite(F, "new"); warn; <STDIN>; close(F) or die',
      `${path}/f`,
    ]);
    t.after(() => writer.kill());
    await once(writer.stderr, "data");
    await Promise.all([once(old, "exit"), old.kill()]);
    assert.equal(await text("/static/f"), "old");
    writer.stdin.end();
    assert.deepEqual(await once(writer, "exit"), [0, null]);
    assert.equal(await text("/static/f"), "new");

    await kill(keeper);
    keeper = await startKeeper();
    const file = await open(`${path}/f`);
    await kill(driver);
    driver = await start("csi");
    assert.equal(await file.readFile("utf8").finally(() => file.close()), "new");
    await statfs(path);

    await Promise.all([kill(keeper), kill(driver)]);
    driver = await start("csi");
    await assert.rejects(call(NodeGetVolumeStats, { volumeId: "static", path }), /mount is dead/);
    assert.equal(await readFile(`${await publish()}/f`, "utf8"), "new");
  });

  test(`takes over a volume that ${LAST_RELEASE} has staged`, {
    skip: !hasRelease(LAST_RELEASE),
  }, async (t) => {
    const released = resolve(buildRelease(LAST_RELEASE), "../../bin/rockpool");
    await kill(driver);
    driver = await start("csi", released);
    const volumeId = await create("released");
    const publish = await stage(t, volumeId, { secrets: mapOf({ user: "ann" }) });
    const path = await publish();
    await writeFile(`${path}/before`, "before");
    await start("csi-keeper", released);
    const { state } = StagedVolume.of(join(dir, "csi"), volumeId);
    await cluster.until("the keeper holds the mount", () => state.running("keeper") !== null);

    const file = await open(`${path}/before`);
    await Promise.all([once(driver, "exit"), driver.kill()]);
    driver = await start("csi");
    assert.equal(await file.readFile("utf8").finally(() => file.close()), "before");
    await writeFile(`${await publish()}/after`, "after");
    assert.equal((await files.getStatus("/volumes/released/after")).owner, "ann");
  });
});
