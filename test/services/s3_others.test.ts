/**
 * Other programs copy or rewrite objects of a real S3 server with their metadata, while renames
 * are under way.
 * @module
 */
import assert from "node:assert/strict";
import { existsSync, readFileSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { HeadObjectCommand, PutObjectCommand, S3Client } from "@aws-sdk/client-s3";
import { root } from "../../src/master/leader/ufs_fixture.ts";
import {
  at,
  createMasterFixture,
  NO_CHANGE,
  STATUS,
} from "../../src/master/namespace/master_fixture.ts";
import { S3Bucket } from "../../src/ufs/s3/s3_client.ts";
import { S3Error } from "../../src/ufs/s3/s3_errors.ts";
import { S3Mover } from "../../src/ufs/s3/s3_move.ts";
import { S3UnderFileSystem } from "../../src/ufs/s3/s3_ufs.ts";
import { HeldCalls } from "./held_calls.ts";
import { ACCESS_KEY, S3Server, SECRET_KEY } from "./s3_servers.ts";
import { testSlowChanges } from "./slow_changes.ts";

const why = S3Server.missing();
if (why !== null && process.env["ROCKPOOL_REQUIRE_GO"] === "1")
  throw new Error(`These tests need Go: ${why}`);
const Bucket = "under";
/** Uploaded in parts, so that a copy gets another etag. */
const OURS = Buffer.alloc(9_000_000, "a");
const THEIRS = Buffer.concat([OURS.subarray(1), Buffer.from("b")]);

describe("others in S3", { skip: why === null ? false : `NOT RUN: ${why}` }, () => {
  let server: S3Server;
  let store: S3UnderFileSystem;
  let others: S3Client;
  let proxy: HeldCalls;
  const options = () => ({
    ...{ bucket: Bucket, endpoint: server.endpoint, region: "us-east-1", isPathStyle: true },
    credentials: { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY },
  });
  before(async () => {
    server = await S3Server.start(Bucket);
    store = new S3UnderFileSystem("/", options());
    others = new S3Client({ ...options(), forcePathStyle: true });
    proxy = await HeldCalls.start(Number(new URL(server.endpoint).port));
  });
  after(async () => {
    others?.destroy();
    proxy?.stop();
    await server?.stop();
  });

  testSlowChanges(() => {
    const held = new S3UnderFileSystem("/", { ...options(), endpoint: `http://${proxy.address}` });
    return { uri: `s3://${Bucket}`, held, others: store, proxy };
  }, "byCopy");

  const fileOf = (key: string) => join(server.folder(Bucket), key);

  function whoseIs(key: string): string | null {
    if (!existsSync(fileOf(key))) return null;
    return readFileSync(fileOf(key)).equals(OURS) ? "ours" : "theirs";
  }

  async function put(key: string): Promise<void> {
    const writer = await store.create(`/${key}`, { owner: "", group: "", mode: 0o644 });
    await writer.write(OURS);
    await writer.commit();
  }

  /** Saves an edited object, with the length and the metadata that it had. */
  async function edit(from: string, to: string): Promise<void> {
    const { Metadata } = await others.send(new HeadObjectCommand({ Bucket, Key: from }));
    await others.send(new PutObjectCommand({ Bucket, Key: to, Body: THEIRS, Metadata }));
  }

  /** Makes an object look as if it was written a minute later. */
  function postdate(key: string): void {
    const later = new Date(Date.now() + 60_000);
    utimesSync(fileOf(key), later, later);
  }

  test("a repeated rename takes no edited file for its copy", async () => {
    // After two moves, the metadata names the object's own etag.
    for (const moves of [0, 2]) {
      await put(`edited${moves}/0`);
      for (let n = 0; n < moves; n++)
        await store.rename(`/edited${moves}/${n}`, `/edited${moves}/${n + 1}`);
      const [from, to] = [`edited${moves}/${moves}`, `edited${moves}/to`];
      await edit(from, to);
      await assert.rejects(store.rename(`/${from}`, `/${to}`), { status: "ALREADY_EXISTS" });
      assert.deepEqual([from, to].map(whoseIs), ["ours", "theirs"]);
    }
  });

  test("a repeated rename goes on with its own copy, however long that took", async () => {
    await put("own/from");
    const bucket = new S3Bucket(options());
    const original = await bucket.head("own/from");
    assert.ok(original !== null);
    await bucket.copyWhole("own/from", "own/to", original, "nothing");
    postdate("own/to");
    await store.rename("/own/from", "/own/to");
    assert.deepEqual(["own/from", "own/to"].map(whoseIs), [null, "ours"]);
  });

  test("a file is replaced in a store that takes the condition for one on the original", async () => {
    await put("misread/from");
    const bucket = new S3Bucket(options());
    await bucket.put("misread/to", THEIRS);
    const [file, old] = [await bucket.head("misread/from"), await bucket.head("misread/to")];
    assert.ok(file !== null && old !== null);
    const mover = new S3Mover(bucket, {
      copy: async (from, to, found, replaces) => {
        if (replaces === "anything") return bucket.copyWhole(from, to, found, replaces);
        throw new S3Error("FAILED_PRECONDITION", "", "", { code: "", text: "", http: 412 });
      },
    });
    await mover.move("misread/from", "misread/to", file, { copy: null, replaces: old });
    assert.deepEqual(["misread/from", "misread/to"].map(whoseIs), [null, "ours"]);
  });

  test("the repeated rename of a directory tells a slow copy from an edited one", async () => {
    for (const isEdited of [false, true]) {
      const [from, to] = [`from-${isEdited}`, `to-${isEdited}`];
      await put(`${from}/f`);
      const confirm = () => assert.equal(whoseIs(`${to}/f`), null, "cut off");
      await assert.rejects(store.rename(`/${from}`, `/${to}`, { confirm }), /cut off/);
      if (isEdited) await edit(`${to}/f`, `${to}/f`);
      postdate(`${to}/f`);
      const repeated = store.rename(`/${from}`, `/${to}`);
      await (isEdited ? assert.rejects(repeated, { status: "ALREADY_EXISTS" }) : repeated);
      assert.deepEqual(
        [`${from}/f`, `${to}/f`].map(whoseIs),
        isEdited ? ["ours", "theirs"] : [null, "ours"],
      );
    }
  });

  /** Renames a file with a time to live. @returns whether it is the same file after a comparison */
  async function isSameAfter(
    key: string,
    afterCopy: (key: string) => Promise<void> | void,
    copyMs = 0,
  ): Promise<boolean> {
    await put(key);
    const ufs = new S3UnderFileSystem("/", options());
    ufs.rename = async (from, to, how) => {
      await store.rename(from, to, how);
      await afterCopy(to.slice(1));
      // The outcome of a rename is journaled after its copy has ended.
      ufs.clockOffsetMs = async () => copyMs;
    };
    const { fileSystem, world } = createMasterFixture({ ufs, rootUfsUri: `s3://${Bucket}` });
    world.pass(Date.now() - world.clock.wallMs());
    const [from, to] = [at(`/${key}`), at(`/${key}-moved`)];
    await fileSystem.setAttribute(root, from, { ...NO_CHANGE, ttlMs: 1e15 });
    await fileSystem.rename(root, from, to, { isOverwrite: false });
    const { ttlMs } = await fileSystem.getStatus(root, to, { ...STATUS, loadMetadata: "always" });
    return ttlMs === 1e15;
  }

  test("a file that others rewrite right after its rename counts as changed", async () => {
    assert.equal(await isSameAfter("rewritten", (key) => edit(key, key)), false);
  });

  test("a renamed file stays the same one when its copy took long", async () => {
    assert.equal(await isSameAfter("slow", postdate, 120_000), true);
  });
});
