/**
 * What changes cost a bucket of MinIO: requests, and the round trips that their callers await.
 * @module
 */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { after, before, describe, type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { forEachLimited } from "../../src/base/world/concurrency.ts";
import { S3Bucket } from "../../src/ufs/s3/s3_client.ts";
import { useMount } from "../process/mounted_cluster.ts";
import { reasonNotToMount } from "../process/this_host.ts";
import { BUCKET, bucketOptions, bucketSettings } from "./cold_data.ts";
import { CountingProxy } from "./counting_proxy.ts";
import { canRunMinio, type Minio, startMinio } from "./minio_server.ts";

const MIB = 1024 * 1024;
const SMALL = randomBytes(4096);
const THROUGH = { writeType: "CACHE_THROUGH" } as const;
const run = promisify(execFile);

type Limit = readonly [requests: number, roundTrips?: number];
/** "negative" caches absence. "plain" is MinIO as it is, whose copies and deletes need checks. */
const LIMITS = {
  default: { back: [3, 1], through: [3, 2], rename: [4, 3], tar: [1000], rm: [360] },
  negative: { back: [1, 0], through: [1, 1], rename: [2, 2], tar: [350], rm: [330] },
  plain: { back: [3, 1], through: [3, 2], rename: [7, 5] },
} as const;

describe("changes of a bucket", { skip: reasonNotToMount() || !canRunMinio() }, () => {
  const mounted = useMount();
  let minio: Minio;
  let bucket: S3Bucket;

  before(async () => {
    minio = await startMinio(BUCKET);
    bucket = new S3Bucket(bucketOptions(`http://127.0.0.1:${minio.port}`));
    const { dir } = mounted.cluster;
    for (let at = 0; at < 300; at++) {
      mkdirSync(`${dir}/tree/d${at % 10}`, { recursive: true });
      writeFileSync(`${dir}/tree/d${at % 10}/f${at}`, SMALL);
    }
    await run("tar", ["cf", "tree.tar", "tree"], { cwd: dir });
  });
  after(() => minio?.stop());

  async function fileCountAt(path: string): Promise<number> {
    let count = 0;
    for await (const { objects } of bucket.list(path.slice(1), { isFlat: true }))
      count += objects.filter(({ key }) => !key.endsWith("/")).length;
    return count;
  }
  const untilStored = (path: string, count = 1) =>
    mounted.cluster.until("it is stored", async () => (await fileCountAt(path)) === count);

  for (const [name, limits] of Object.entries(LIMITS))
    describe(name, () => {
      const at = `/${name}/db/t`;
      const keyOf = (file: string) => `${at.slice(1)}/${file}`;
      let proxy: CountingProxy;

      before(async () => {
        const { files } = mounted;
        proxy = new CountingProxy(
          `http://127.0.0.1:${minio.port}`,
          name === "plain" ? null : bucket,
        );
        await bucket.put(keyOf("seed"), SMALL);
        if (name !== "negative")
          await forEachLimited([...Array(500).keys()], 8, (n) =>
            bucket.put(keyOf(`big/${n}`), SMALL),
          );
        const settings = Object.entries(bucketSettings(await proxy.start())).slice(1);
        await files.mount(`/${name}`, `s3://${BUCKET}/${name}`, { properties: new Map(settings) });
        await files.setPathDefaults(
          `/${name}`,
          new Map([
            ["alluxio.user.file.metadata.sync.interval", "10min"],
            ["rockpool.user.metadata.negative.cache", String(name === "negative")],
          ]),
        );
        await readdir(mounted.at(at));
        // The first changes probe the store's conditions.
        await files.writeFile(`${at}/first`, SMALL, THROUGH);
        await files.delete(`${at}/first`);
      });
      after(() => proxy?.stop());

      async function assertCost(
        t: TestContext,
        [requestsMax, roundsMax]: Limit,
        work: () => Promise<unknown>,
        rest?: () => Promise<unknown>,
      ) {
        proxy.requests = [];
        proxy.rounds = roundsMax === undefined ? null : 0;
        await work();
        const { rounds, requests } = proxy;
        proxy.rounds = null;
        await rest?.();
        t.diagnostic(`${requests.length} requests, ${rounds ?? "uncounted"} round trips`);
        const isWithin = requests.length <= requestsMax && (rounds ?? 0) <= (roundsMax ?? 0);
        assert.ok(isWithin, `${requests.length} (${rounds}):\n${requests.slice(0, 40).join("\n")}`);
      }

      test("a new small file", (t) =>
        assertCost(t, limits.through, () => mounted.files.writeFile(`${at}/small`, SMALL)));

      test("a new small file with write-back", (t) => {
        const { files, cluster } = mounted;
        const isPersisted = async () => (await files.getStatus(`${at}/back`)).isPersisted;
        return assertCost(
          t,
          limits.back,
          () => files.writeFile(`${at}/back`, SMALL, { writeType: "ASYNC_THROUGH" }),
          () => cluster.until("it is persisted", isPersisted),
        );
      });

      test("a write-through of 1 MiB", (t) =>
        assertCost(t, limits.through, () =>
          mounted.files.writeFile(`${at}/mib`, randomBytes(MIB), THROUGH),
        ));

      test("the rename of a file", async (t) => {
        await assertCost(t, limits.rename, () =>
          mounted.files.rename(`${at}/seed`, `${at}/renamed`),
        );
        assert.deepEqual(
          [await fileCountAt(`${at}/seed`), await fileCountAt(`${at}/renamed`)],
          [0, 1],
        );
      });

      if (name !== "negative")
        test(`the rename of a directory of 500: ${name}`, async (t) => {
          await assertCost(t, [520, name === "plain" ? 28 : 25], () =>
            mounted.files.rename(`${at}/big`, `${at}/moved`),
          );
          assert.deepEqual(
            [await fileCountAt(`${at}/big`), await fileCountAt(`${at}/moved`)],
            [0, 500],
          );
        });

      if ("tar" in limits)
        test(`tar x of 300 files, and rm -rf of them: ${name}`, async (t) => {
          const extract = () =>
            run("tar", ["xf", `${mounted.cluster.dir}/tree.tar`, "-C", mounted.at(at)]);
          await assertCost(t, limits.tar, extract, () => untilStored(`${at}/tree`, 300));
          await assertCost(t, limits.rm, () => run("rm", ["-rf", mounted.at(`${at}/tree`)]));
          assert.equal(await fileCountAt(`${at}/tree`), 0);
        });

      test("an external file is found as the setting says, and is never replaced", async () => {
        const { files } = mounted;
        const names = ["written", "target", "sought"];
        await files.writeFile(`${at}/source`, "ours", THROUGH);
        for (const one of names) {
          assert.equal(await files.exists(`${at}/${one}`), false);
          await bucket.put(keyOf(one), Buffer.from("theirs"));
        }
        assert.equal(await files.exists(`${at}/sought`), name !== "negative");
        const taken = { status: "ALREADY_EXISTS" };
        await assert.rejects(files.rename(`${at}/source`, `${at}/target`), taken);
        await assert.rejects(files.writeFile(`${at}/written`, "ours", THROUGH), taken);
        for (const one of names) assert.equal(await bucket.readSmall(keyOf(one)), "theirs");
      });

      test("cached absence hides no unloaded file, and ends with the interval", async () => {
        const { files } = mounted;
        for (const one of ["unloaded", "late"])
          assert.equal(await files.exists(`${at}/${one}`), false);
        await bucket.put(keyOf("late"), SMALL);
        await mounted.cluster.until("it is found", () =>
          files.getStatus(`${at}/late`, { syncIntervalMs: 100 }).then(
            () => true,
            () => false,
          ),
        );
        await files.writeFile(`${at}/unloaded`, SMALL, THROUGH);
        await files.delete(`${at}/unloaded`, { isAlluxioOnly: true });
        assert.equal(await files.exists(`${at}/unloaded`), true);
      });

      if (name === "negative")
        test("a default write of 8 MiB takes one PUT, and an append sends only its own bytes", async (t) => {
          const { files } = mounted;
          const [path, old] = [`${at}/medium`, randomBytes(8 * MIB)];
          await files.writeFile(path, old, { writeType: "MUST_CACHE" });
          await assertCost(
            t,
            [1],
            () => files.persist(path),
            () => files.getStatus(path, { awaitsPersist: true }),
          );
          assert.equal(
            (await bucket.head(keyOf("medium")))?.etag,
            createHash("md5").update(old).digest("hex"),
          );
          proxy.sentBytes = 0;
          await files.appendFile(path, SMALL, THROUGH);
          assert.ok(proxy.sentBytes < 2 * SMALL.length, `${proxy.sentBytes} bytes`);
          assert.ok(
            Buffer.concat([old, SMALL]).equals(await buffer(await bucket.get(keyOf("medium")))),
          );
        });

      if (name === "plain")
        test("an append uploads only what follows the stored blocks", async () => {
          const old = randomBytes(6 * MIB + 5);
          await mounted.files.writeFile(`${at}/log`, old, { ...THROUGH, blockSizeBytes: MIB });
          proxy.sentBytes = 0;
          await mounted.files.appendFile(`${at}/log`, SMALL, THROUGH);
          assert.ok(proxy.sentBytes < 2 * SMALL.length, `${proxy.sentBytes} bytes`);
          assert.ok(
            Buffer.concat([old, SMALL]).equals(await buffer(await bucket.get(keyOf("log")))),
          );
        });
    });
});
