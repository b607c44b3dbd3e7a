/**
 * A bucket of a real S3 server below the local root of a cluster: its credentials are the mount's
 * own, are known to every master and worker, and may change.
 * @module
 */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { freePorts } from "./ports.ts";
import { ACCESS_KEY, S3Server, SECRET_KEY } from "./s3_servers.ts";

const why = S3Server.missing();
if (why !== null && process.env["ROCKPOOL_REQUIRE_GO"] === "1")
  throw new Error(`These tests need Go: ${why}`);

describe("a bucket that is mounted", { skip: why === null ? false : `NOT RUN: ${why}` }, () => {
  let s3: S3Server;
  let cluster: LocalCluster;
  let files: FileSystem;
  before(async () => {
    s3 = await S3Server.start("one", "two");
    mkdirSync(join(s3.folder("one"), "data"));
    writeFileSync(join(s3.folder("one"), "data/old"), "was there");
    cluster = await LocalCluster.start({ masters: 3, workers: 2 });
    files = await FileSystem.connect({ masters: cluster.masters, user: cluster.user });
  });
  after(async () => {
    await files?.close();
    await cluster?.stop();
    await s3?.stop();
  });

  function propertiesOf({ endpoint = s3.endpoint, secret = SECRET_KEY } = {}) {
    return new Map([
      ["alluxio.underfs.s3.endpoint", endpoint],
      ["alluxio.underfs.s3.disable.dns.buckets", "true"],
      ["s3a.accessKeyId", ACCESS_KEY],
      ["s3a.secretKey", secret],
    ]);
  }

  async function read(path: string): Promise<string> {
    return Buffer.from(await files.readFile(path)).toString();
  }

  test("what cannot be used is refused, with the reason", async () => {
    const [port] = await freePorts(1);
    for (const [uri, options, message] of [
      ["s3://none/x", {}, /NoSuchBucket/],
      ["s3://one/data", { secret: "wrong" }, /Cannot list s3:.*: SignatureDoesNotMatch/],
      ["s3://one/data", { endpoint: `http://127.0.0.1:${port}` }, /cannot be reached: .*REFUSED/],
      ["s4://one/data", {}, /No under store is known for s4:\/\/one\/data/],
    ] as const) {
      const mounted = files.mount("/s3", uri, { properties: propertiesOf(options) });
      await assert.rejects(mounted, (error: Error) => {
        assert.match(error.message, message);
        assert.ok(!error.message.includes("wrong"));
        return true;
      });
    }
    assert.equal(await files.exists("/s3"), false);
  });

  test("it is read and written by every leader and worker, with the mount's own credentials", async () => {
    await files.mount("/s3", "s3://one/data", { properties: propertiesOf() });
    assert.equal(await read("/s3/old"), "was there");
    cluster.kill("master", await cluster.leader(), "SIGKILL");
    for (const writeType of ["CACHE_THROUGH", "THROUGH", "ASYNC_THROUGH"] as const)
      await files.writeFile(`/s3/new/${writeType}`, writeType, { writeType });
    const inBucket = join(s3.folder("one"), "data/new");
    await cluster.until("it is there", () => existsSync(join(inBucket, "ASYNC_THROUGH")));
    for (const writeType of ["CACHE_THROUGH", "THROUGH", "ASYNC_THROUGH"]) {
      assert.equal(readFileSync(join(inBucket, writeType), "utf8"), writeType);
      assert.equal(await read(`/s3/new/${writeType}`), writeType);
    }
    await assert.rejects(files.rename("/s3/old", "/old"), /is a cross mount operation/);
  });

  test("directories that were made here outlast their last file, with each write type", async () => {
    for (const writeType of ["CACHE_THROUGH", "THROUGH", "ASYNC_THROUGH"] as const) {
      const directory = `/s3/kept-${writeType}`;
      const path = `${directory}/below/f`;
      await files.createDirectory(directory, { mode: 0o750 });
      await files.writeFile(path, "f", { writeType });
      await cluster.until("it is persisted", async () => (await files.getStatus(path)).isPersisted);
      await files.delete(path);
      await files.getStatus(`${directory}/below`, { loadMetadata: "ALWAYS" });
      assert.equal((await files.getStatus(directory, { loadMetadata: "ALWAYS" })).mode, 0o750);
    }
  });

  test("it is followed when its options change, or another bucket takes its place", async () => {
    await assert.rejects(
      files.updateMount("/s3", { properties: propertiesOf({ secret: "wrong" }) }),
      /Cannot list s3:.*: SignatureDoesNotMatch/,
    );
    assert.equal(await read("/s3/old"), "was there");
    await files.updateMount("/s3", { properties: propertiesOf(), isReadOnly: true });
    await assert.rejects(files.writeFile("/s3/x", "x"), /under a readonly mount point \/s3/);
    writeFileSync(join(s3.folder("two"), "f"), "of two");
    await files.mount("/s3", "s3://two", { properties: propertiesOf(), isRemount: true });
    assert.equal(await read("/s3/f"), "of two");
    await files.unmount("/s3");
    assert.equal(readFileSync(join(s3.folder("one"), "data/old"), "utf8"), "was there");
    assert.equal(readFileSync(join(s3.folder("two"), "f"), "utf8"), "of two");
  });

  test("no log has the secret", () => {
    for (const kind of ["master", "worker"] as const)
      for (const number of [1, 2]) {
        const log = cluster.log(kind, number);
        assert.notEqual(log, "", "this looks at the right place");
        assert.ok(!log.includes(SECRET_KEY));
      }
  });
});
