/**
 * A worker with two tiers that is killed while its blocks move between them. Promise under test:
 * files that exist nowhere else are whole after each restart, and the masters know the tiers.
 * @module
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { FileSystem } from "../../src/client/file_system.ts";
import { BlockMasterClientService, WorkerRange } from "../../src/network/proto/gen/block_master.ts";
import { openChannel, type RpcChannel } from "../../src/network/rpc/channel.ts";
import { nodeDir } from "../../src/tools/local/cluster_files.ts";
import { LocalCluster } from "./local_cluster.ts";

const MB = 1024 * 1024;
const LEVEL = "alluxio.worker.tieredstore.level";
const KILLS = 3;
const FILES_EACH = 4;

describe("a worker with two tiers", () => {
  let cluster: LocalCluster;
  let files: FileSystem;
  let master: RpcChannel;

  before(async () => {
    cluster = await LocalCluster.start({
      masters: 1,
      workers: 1,
      workerBytes: 24 * MB,
      definitions: [
        "alluxio.worker.tieredstore.levels=2",
        `${LEVEL}0.watermark.high.ratio=0.5`,
        `${LEVEL}0.watermark.low.ratio=0.1`,
        `${LEVEL}1.alias=SSD`,
        `${LEVEL}1.dirs.path=\${alluxio.work.dir}/ssd`,
        `${LEVEL}1.dirs.quota=400MB`,
      ],
    });
    files = await FileSystem.connect({
      masters: cluster.masters,
      blockSizeBytes: 4 * MB,
      writeType: "MUST_CACHE",
    });
    const { rpcPort: port } = cluster.node("master", 1);
    master = openChannel({ host: "localhost", port, auth: { kind: "simple", user: cluster.user } });
  });
  after(async () => {
    master?.close();
    await files?.close();
    await cluster?.stop();
  });

  /** Used bytes by tier, as the master knows them. */
  async function usage(): Promise<ReadonlyMap<string, number>> {
    const { workerInfos } = await master.unary(BlockMasterClientService.methods.GetWorkerReport, {
      workerRange: WorkerRange.LIVE,
    });
    return new Map(workerInfos[0]?.usedBytesOnTiers);
  }

  test("kill -9 while blocks move loses none of them", async () => {
    const contents = new Map<string, Buffer>();
    for (let round = 0; round < KILLS; round++) {
      for (let n = 0; n < FILES_EACH; n++) {
        const content = randomBytes(5 * MB + n);
        await files.writeFile(`/r${round}f${n}`, content);
        contents.set(`/r${round}f${n}`, content);
      }
      await delay(round * 40); // so that the moves are cut at different moments
      cluster.kill("worker", 1, "SIGKILL");
      await cluster.until("the worker ended", () => !cluster.isRunning("worker", 1));
      await cluster.startProcess("worker", 1);
      for (const [path, content] of contents)
        assert.ok(Buffer.from(await files.readFile(path)).equals(content), `${path} is whole`);
    }
    await cluster.until("cold blocks moved down", async () => {
      const used = await usage();
      return (used.get("MEM") ?? 0) <= 12 * MB && (used.get("SSD") ?? 0) > 0;
    });
    const total = [...contents.values()].reduce((sum, { length }) => sum + length, 0);
    // A block that is moving counts in both tiers.
    await cluster.until("each block counts once", async () => {
      const used = [...(await usage()).values()].reduce((sum, bytes) => sum + bytes, 0);
      return used === total;
    });
  });

  test("fsadmin report capacity shows each tier, and fs stat where a block lies", async () => {
    const { stdout } = await cluster.cli("fsadmin", "report", "capacity");
    assert.match(
      stdout,
      /Total Capacity: 424\.00MB\s+Tier: MEM {2}Size: 24\.00MB\s+Tier: SSD {2}Size: 400\.00MB/,
    );
    assert.match(stdout, /MEM +SSD/);
    const { blocks } = await files.getStatus("/r0f0");
    for (const { locations } of blocks)
      assert.ok(["MEM", "SSD"].includes(locations[0]?.tierAlias ?? ""));
  });

  test("fs pin moves a file to the medium that it names, each time", async () => {
    await files.writeFile("/pinned", randomBytes(5 * MB));
    const media = async () =>
      (await files.getStatus("/pinned")).blocks.map(({ locations }) => locations[0]?.mediumType);
    for (const medium of ["SSD", "MEM", "SSD"]) {
      const { exit, stderr } = await cluster.cli("fs", "pin", "/pinned", medium);
      assert.equal(exit, 0, stderr);
      await cluster.until(`both blocks are on ${medium}`, async () =>
        (await media()).every((found) => found === medium),
      );
    }
    assert.match((await cluster.cli("fs", "stat", "/pinned")).stdout, /pinnedlocation=\[SSD\]/);
    const refused = await cluster.cli("fs", "pin", "/pinned", "TAPE");
    assert.notEqual(refused.exit, 0);
    assert.match(refused.stderr, /Cannot pin to TAPE: no worker has such a medium/);
  });

  test("the masters learn without a read that a folder was emptied", async () => {
    const home = nodeDir(cluster.dir, cluster.node("worker", 1));
    rmSync(join(home, "ssd"), { recursive: true });
    await cluster.until("its blocks have no place", async () =>
      (await files.getStatus("/pinned")).blocks.every(({ locations }) => locations.length === 0),
    );
  });
});

test("a worker does without a disk that is not mounted, and writes nothing in its place", async (t) => {
  const top = mkdtempSync(join(tmpdir(), "rockpool-ssd-"));
  const [disk, point, other] = [join(top, "disk"), join(top, "point"), join(top, "other")];
  for (const folder of [disk, point]) mkdirSync(folder);
  const mount = () => spawnSync("mount", ["--bind", disk, point]).status === 0;
  const unmount = () => spawnSync("umount", ["--lazy", point]);
  let cluster: LocalCluster | undefined;
  t.after(async () => {
    await cluster?.stop();
    unmount();
    rmSync(top, { recursive: true });
  });
  if (!mount()) return t.skip("this user may not mount a folder");
  const definitions = [`${LEVEL}0.dirs.path=${point},${other}`];
  const started = await LocalCluster.start({
    ...{ masters: 1, workers: 1, workerBytes: 4 * MB, definitions },
  });
  cluster = started;
  const restart = async (between: () => unknown) => {
    started.kill("worker", 1, "SIGKILL");
    await started.until("the worker ended", () => !started.isRunning("worker", 1));
    between();
    await started.startProcess("worker", 1);
  };
  const files = await FileSystem.connect({ masters: started.masters, writeType: "MUST_CACHE" });
  t.after(() => files.close());
  const bytes = randomBytes(MB);
  await files.writeFile("/before", bytes, { blockSizeBytes: MB });

  // The other folder is gone, too, as that of a RAM disk after a reboot.
  await restart(() => [unmount(), rmSync(other, { recursive: true })]);
  assert.match(started.log("worker", 1), /are on the disk of \S+, which is not mounted/);
  await files.writeFile("/without", bytes, { blockSizeBytes: MB });
  assert.deepEqual(readdirSync(point), []);

  await restart(mount);
  for (const path of ["/before", "/without"]) assert.ok(bytes.equals(await files.readFile(path)));
});

test("two workers do not share the folder of a lower tier", async (t) => {
  const ssd = mkdtempSync(join(tmpdir(), "rockpool-ssd-"));
  t.after(() => rmSync(ssd, { recursive: true }));
  const definitions = [
    "alluxio.worker.tieredstore.levels=2",
    `${LEVEL}1.alias=SSD`,
    `${LEVEL}1.dirs.path=${ssd}`,
    `${LEVEL}1.dirs.quota=400MB`,
  ];
  await assert.rejects(
    LocalCluster.start({ masters: 1, workers: 2, definitions }).then((cluster) => cluster.stop()),
    // The daemon keeps its notes in the first folder that exists, which may be the shared one.
    /The cache in \S+ is open in process|Another worker uses the same folders/,
  );
});
