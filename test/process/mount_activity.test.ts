/**
 * An operator sees who uses the cluster, and where the time of a mount goes.
 * @module
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { appendFile, mkdir, readdir, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, test } from "node:test";
import { promisify } from "node:util";
import { GetObjectCommand, PutObjectCommand } from "@aws-sdk/client-s3";
import {
  type ActivityReport,
  readBytesOf,
  type UsageRow,
} from "../../src/base/telemetry/activity_report.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { PROFILE_NAME, type ProfileRecord } from "../../src/front_ends/fuse/profile/records.ts";
import { useMount } from "./mounted_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";
import { reasonNotToMount } from "./this_host.ts";

const DATA = Buffer.alloc(6 * 1024 * 1024, "data");
const run = promisify(execFile);

describe("activity and profile", { skip: reasonNotToMount() }, () => {
  const mounted = useMount();
  const { at } = mounted;

  async function untilClient(path: string, via: string, holds: (row: UsageRow) => boolean) {
    const { cluster } = mounted;
    await cluster.until(`top shows the use of ${path}`, async () => {
      const { stdout } = await cluster.cli("top", "--json", "--last", "1h", path);
      const { clients } = JSON.parse(stdout) as ActivityReport;
      return clients.some((row) => row.name === `${cluster.user}@127.0.0.1${via}` && holds(row));
    });
  }

  test("the profile names the process, and its time on leader, workers and store", async () => {
    const store = join(mounted.cluster.dir, "store");
    await mkdir(store);
    await writeFile(join(store, "cold"), DATA);
    await mounted.files.mount("/lake", store);
    const profile = await mounted.open(at(PROFILE_NAME));
    const reading = run("cmp", [at("/lake/cold"), join(store, "cold")]);
    await reading;
    await assert.rejects(stat(at("/none")));
    const lines = (await profile.readFile("utf8")).trim().split("\n");
    await profile.close();
    const records = lines.map((line) => JSON.parse(line) as ProfileRecord);
    const own = records.filter(
      ({ pid, program }) => pid === reading.child.pid && program === "cmp",
    );
    const sum = (kind: string, field: "bytes" | "leaderMs" | "workersMs" | "storeMs") =>
      own.reduce((total, one) => total + (one.operation === kind ? one[field] : 0), 0);
    assert.equal(sum("read", "bytes"), DATA.length);
    assert.ok(sum("read", "workersMs") > 0 && sum("read", "storeMs") > 0);
    assert.ok(sum("lookup", "leaderMs") > 0 && sum("lookup", "storeMs") > 0);
    assert.equal(sum("lookup", "workersMs"), 0);
    assert.equal(records.find(({ path }) => path === "/none")?.error, "ENOENT");
    assert.deepEqual(await readdir(at("/")), ["lake"]);
    await untilClient(
      "/lake",
      "/mount",
      (row) => row.storeBytes > 0 && readBytesOf(row) >= DATA.length,
    );
  });

  test("the command prints sums or each operation, and explains a wrong folder", async () => {
    const { cluster } = mounted;
    for (const [flags, wanted] of [
      [[], /^OPERATION .* LEADER +WORKERS +STORE[\s\S]*^openDirectory +\d[\s\S]*^ls\[\d+\]/m],
      [["--each"], /Z ls\[\d+\] openDirectory \/lake OK /],
    ] as const)
      await cluster.until("a listing is profiled", async () => {
        const profiling = cluster.cli("fuse", "profile", "--duration", "500ms", ...flags, at("/"));
        while ((await Promise.race([profiling, null])) === null) await run("ls", [at("/lake")]);
        return wanted.test((await profiling).stdout);
      });
    const { stdout, stderr } = await cluster.cli("fuse", "profile", at("/lake"));
    assert.match(stdout + stderr, /Name the top folder of a mount/);
  });

  test("top counts the writes, appends and short-circuit reads of a mount", async () => {
    await mounted.files.createDirectory("/job");
    await mounted.files.writeFile("/job/input", DATA);
    await run("cp", [at("/job/input"), at("/job/output")]);
    await appendFile(at("/job/output"), "more");
    await untilClient(
      "/job",
      "/mount",
      (row) => row.writtenBytes === DATA.length + 4 && row.localBytes >= DATA.length,
    );
    const { stdout } = await mounted.cluster.cli("top", "--sort", "read", "/job");
    assert.match(stdout, /^\/job +\d+ +12\.0M +\d\.\dM +- +- /m);
    assert.match(stdout, /^shortCircuitRead /m);
  });

  test("a hot directory is listed under its new name, until it is removed", async () => {
    const { cluster, files } = mounted;
    const isHot = async (wanted: string) =>
      (await files.admin.health())?.hotDirectories.some(({ path }) => path === wanted) === true;
    await cluster.until("the directory is hot", () => isHot("/job"));
    await files.rename("/job", "/done");
    assert.deepEqual([await isHot("/job"), await isHot("/done")], [false, true]);
    await cluster.cli("fs", "rm", "-R", "/done");
    assert.equal(await isHot("/done"), false);
  });

  test("top counts the requests of the S3 API", async (context) => {
    const proxy = await S3Proxy.start(mounted.cluster);
    context.after(() => proxy.stop());
    const [s3, object] = [proxy.connect(), { Bucket: "bucket", Key: "key" }];
    await mounted.files.createDirectory("/bucket");
    await s3.send(new PutObjectCommand({ ...object, Body: "12345" }));
    await (await s3.send(new GetObjectCommand(object))).Body?.transformToString();
    await untilClient("/bucket", "/s3", (row) => row.writtenBytes === 5 && readBytesOf(row) === 5);
  });

  test("a user sees own clients, and no directory that is closed to them", async (context) => {
    const ada = await FileSystem.connect({ masters: mounted.cluster.masters, user: "ada" });
    context.after(() => ada.close());
    await mkdir(at("/team/plans"), { recursive: true });
    await ada.exists("/team/plans/a");
    const seen = async () => {
      const { clients, directories } = await ada.admin.activity({ last: "1h" });
      return [...clients, ...directories].map(({ name }) => name);
    };
    assert.deepEqual(await seen(), ["ada@127.0.0.1", "/team/plans"]);
    await mounted.cluster.cli("fs", "chmod", "700", "/team");
    assert.deepEqual(await seen(), ["ada@127.0.0.1", "(others)"]);
  });
});
