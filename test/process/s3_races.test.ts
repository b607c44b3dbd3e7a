/**
 * Requests of the S3 API that others overtake. The handlers run in this process against a real
 * cluster, so that the other change comes at a known step.
 * @module
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { after, before, describe, test } from "node:test";
import { RockpoolError } from "../../src/base/common/errors.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { MasterClient } from "../../src/client/master_client.ts";
import type { Publication } from "../../src/client/master_options.ts";
import { FileOutStream } from "../../src/client/write/file_out_stream.ts";
import type { S3Call } from "../../src/front_ends/s3/call.ts";
import { multipartEtag } from "../../src/front_ends/s3/checksums/digests.ts";
import type { WriteCondition } from "../../src/front_ends/s3/conditions.ts";
import { Objects } from "../../src/front_ends/s3/objects.ts";
import { completeUpload } from "../../src/front_ends/s3/upload_handlers.ts";
import { type Completion, Uploads } from "../../src/front_ends/s3/uploads.ts";
import { copyObject, deleteObject } from "../../src/front_ends/s3/write_object.ts";
import { LocalCluster } from "./local_cluster.ts";

const bucket = "races";
const NONE: WriteCondition = { kind: "none" };
const { signal } = new AbortController();

describe("requests of the S3 API that others overtake", () => {
  let cluster: LocalCluster;
  let files: FileSystem;
  let others: Objects;
  const gateway = () =>
    new Objects(files, { user: cluster.user, overridesLocks: false, nowMs: Date.now });
  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    const options = { writeType: "CACHE_THROUGH", comparesWithStore: false } as const;
    files = await FileSystem.connect({ masters: cluster.masters, ...options });
    await files.createDirectory(`/${bucket}`);
    others = gateway();
  });
  after(async () => {
    await files?.close();
    await cluster?.stop();
  });

  const put = (key: string, text: string, condition: WriteCondition = NONE) =>
    others.put(bucket, key, {
      ...{ source: Readable.from([Buffer.from(text)]), condition, signal },
      attributes: () => ({ etag: text.slice(0, 3) }),
    });
  const textOf = async (key: string) =>
    Buffer.from(await files.readFile(`/${bucket}/${key}`)).toString();
  const callOf = (objects: Objects, key: string, headers: Record<string, string>) => {
    const request = { headers: new Map(Object.entries(headers)) };
    return { request, bucket, key, objects, signal, nowMs: Date.now() } as unknown as S3Call;
  };

  /** Replaces the metadata of an object. `overtake` runs before the copy's first write. */
  async function copyOntoItself(
    key: string,
    overtake: () => Promise<void>,
    headers: Record<string, string> = {},
  ): Promise<void> {
    const objects = gateway();
    let overtaken: Promise<void> | null = null;
    const once = () => {
      overtaken ??= overtake();
      return overtaken;
    };
    objects.putDirectory = async (...given) => {
      await once();
      return others.putDirectory(...given);
    };
    objects.put = (_bucket, _key, object) => {
      async function* source() {
        yield* object.source;
        await once();
      }
      return others.put(bucket, key, { ...object, source: source() });
    };
    const copy = {
      "x-amz-copy-source": `${bucket}/${key}`,
      "x-amz-metadata-directive": "REPLACE",
      "x-amz-meta-by": "copy",
    };
    await copyObject(callOf(objects, key, { ...copy, ...headers }));
  }

  test("a copy onto itself keeps the bytes of a write, in small and large objects", async () => {
    for (const old of ["old", "old".repeat(100_000)]) {
      await put("written", old);
      await copyOntoItself("written", () => put("written", "new"));
      assert.equal((await textOf("written")).slice(0, 9), "new");
      assert.deepEqual((await others.get(bucket, "written")).attributes.meta, { by: "copy" });
    }
  });

  test("a copy onto itself checks the conditions of its source again", async () => {
    await put("checked", "old");
    const condition = { "x-amz-copy-source-if-match": '"old"' };
    const copy = copyOntoItself("checked", () => put("checked", "new"), condition);
    await assert.rejects(copy, { code: "PreconditionFailed" });
    assert.equal(await textOf("checked"), "new");
  });

  for (const key of ["object", "folder/"]) {
    const make = () =>
      key === "object" ? put(key, "old") : others.putDirectory(bucket, key, {}, NONE);

    test(`a copy of ${key} onto itself keeps new tags`, async () => {
      await make();
      await copyOntoItself(key, () =>
        others.describe(bucket, key, async () => ({ tags: { a: "1" } })),
      );
      const { tags, meta } = (await others.get(bucket, key)).attributes;
      assert.deepEqual({ tags, meta }, { tags: { a: "1" }, meta: { by: "copy" } });
    });

    test(`a copy of ${key} onto itself does not undo a deletion`, async () => {
      await make();
      const copy = copyOntoItself(key, () => others.remove(bucket, key, () => {}));
      await assert.rejects(copy, { code: "NoSuchKey" });
      assert.equal(await others.find(bucket, key), null);
    });
  }

  for (const status of ["PERMISSION_DENIED", "UNAVAILABLE"] as const)
    test(`a completion that has failed with ${status} is repeated`, async (t) => {
      const key = `joined-${status}`;
      const uploads = new Uploads(others, Date.now);
      await put(key, "old");
      const id = await uploads.create(bucket, key, {}, null);
      const upload = () => uploads.get(bucket, key, id);
      const checksum = { algorithm: "CRC32", type: "FULL_OBJECT", value: "" } as const;
      const source = Readable.from([Buffer.from("new")]);
      await uploads.putPart(await upload(), 1, source, () => ({ etag: "ab", checksum }), signal);
      const completion: Completion = {
        ...{ parts: [{ number: 1, etag: "ab" }], condition: NONE, check: () => {}, signal },
        ...{ wantedChecksum: null, wantedLengthBytes: null },
      };
      const complete = async () => (await uploads.prepare(bucket, await upload(), completion))();
      const { mock } = t.mock.method(MasterClient.prototype, "completeFile", async () => {
        throw new RockpoolError(status, "The under store has not done this");
      });
      await assert.rejects(complete(), { status });
      mock.restore();
      // After a refusal, the old object is listed again with another id.
      await put(key, "other");
      const isRefused = status === "PERMISSION_DENIED";
      await (isRefused ? complete() : assert.rejects(complete(), { code: "NoSuchUpload" }));
      assert.equal(await textOf(key), isRefused ? "new" : "other");
    });

  /** Begins an upload with the one part "new". @returns completes it at a gateway */
  async function uploaded(key: string, condition: WriteCondition) {
    const uploads = new Uploads(others, Date.now);
    const upload = await uploads.get(bucket, key, await uploads.create(bucket, key, {}, null));
    const checksum = { algorithm: "CRC32", type: "FULL_OBJECT", value: "" } as const;
    const source = Readable.from([Buffer.from("new")]);
    await uploads.putPart(upload, 1, source, () => ({ etag: "ab", checksum }), signal);
    const completion: Completion = {
      ...{ parts: [{ number: 1, etag: "ab" }], condition, check: () => {}, signal },
      ...{ wantedChecksum: null, wantedLengthBytes: null },
    };
    const begin = async (objects: Objects) =>
      new Uploads(objects, Date.now).prepare(
        bucket,
        await uploads.get(bucket, key, upload.id),
        completion,
      );
    const complete = async (objects: Objects) => (await begin(objects))();
    return { id: upload.id, begin, complete, abort: () => uploads.abort(upload) };
  }

  /** A gateway whose object others replace as soon as it is written. */
  function replacedAtOnce(): Objects {
    const objects = gateway();
    objects.put = async (_bucket, key, object) => {
      await others.put(bucket, key, object);
      await put(key, "theirs");
    };
    return objects;
  }

  test("a copy answers with its own ETag when others have replaced it", async () => {
    await put("original", "new");
    const headers = {
      "x-amz-copy-source": `${bucket}/original`,
      "x-amz-checksum-algorithm": "SHA256",
    };
    const { body } = await copyObject(callOf(replacedAtOnce(), "copied", headers));
    assert.match(String(body), new RegExp(createHash("md5").update("new").digest("hex")));
  });

  test("a completion answers with its own ETag when others have replaced its object", async () => {
    const { complete } = await uploaded("answered", NONE);
    assert.equal((await complete(replacedAtOnce())).etag, multipartEtag(["ab"]));
  });

  for (const condition of [NONE, { kind: "absent" } as const])
    for (const end of ["completed", "aborted"])
      test(`a late completion (${condition.kind}) of an upload that was ${end} writes nothing`, async (t) => {
        const key = `late-${condition.kind}-${end}`;
        if (condition === NONE) await put(key, "old");
        const { complete, abort } = await uploaded(key, condition);
        // The gateway is held after its last look, at the call that names the object.
        const overtake = async () => {
          t.mock.restoreAll();
          await (end === "aborted" ? abort() : complete(others));
          await others.remove(bucket, key, () => {});
        };
        t.mock.method(
          FileOutStream.prototype,
          "publish",
          async function (this: FileOutStream, how: Publication) {
            await overtake();
            return this.publish(how);
          },
        );
        await assert.rejects(complete(gateway()), { code: "NoSuchUpload" });
        assert.equal(await others.find(bucket, key), null);
      });

  for (const condition of [NONE, { kind: "absent" } as const])
    for (const step of ["setAttribute", "publish"] as const)
      test(`a completion (${condition.kind}) that is held at its ${step} yields to one that died after naming`, async (t) => {
        const key = `twice-${condition.kind}-${step}`;
        const { complete } = await uploaded(key, condition);
        const owner = (step === "publish" ? FileOutStream.prototype : files) as FileSystem &
          FileOutStream;
        t.mock.method(owner, step, async function (this: unknown, ...given: unknown[]) {
          t.mock.restoreAll();
          t.mock.method(Uploads.prototype, "abort", () => Promise.reject(new Error("killed")));
          await assert.rejects(complete(others), /killed/);
          t.mock.restoreAll();
          await put(key, "newer");
          return Reflect.apply(owner[step], this, given);
        });
        await assert.rejects(complete(gateway()));
        assert.equal(await textOf(key), "newer");
      });

  for (const condition of [NONE, { kind: "absent" } as const])
    test(`a completion (${condition.kind}) goes on when another one only begins`, async () => {
      const key = `begun-${condition.kind}`;
      const { begin } = await uploaded(key, condition);
      const [first, second] = [await begin(gateway()), await begin(others)];
      await first();
      await put(key, "newer");
      await assert.rejects(second());
      assert.equal(await textOf(key), "newer");
    });

  test("a completion with If-Match writes nothing once its upload is aborted", async (t) => {
    await put("matched", "old");
    const { etag } = await others.get(bucket, "matched");
    const { complete, abort } = await uploaded("matched", { kind: "matches", header: etag });
    t.mock.method(
      FileOutStream.prototype,
      "publish",
      async function (this: FileOutStream, how: Publication) {
        t.mock.restoreAll();
        await abort();
        return this.publish(how);
      },
    );
    await assert.rejects(complete(gateway()), { code: "NoSuchUpload" });
    assert.equal(await textOf("matched"), "old");
  });

  test("an object stays while another client overwrites it in place", async () => {
    await put("kept", "old");
    const out = await files.createFile(`/${bucket}/kept`, { isOverwrite: true });
    assert.equal(await textOf("kept"), "old");
    out.write("new");
    await out.publish();
    assert.equal(await textOf("kept"), "new");
  });

  test("a completion that loses its turn gets an error that clients repeat", async (t) => {
    const { complete } = await uploaded("lost-turn", NONE);
    t.mock.method(files, "setAttribute", async (...given: unknown[]) => {
      t.mock.restoreAll();
      t.mock.method(FileOutStream.prototype, "publish", () => Promise.reject(new Error("killed")));
      await assert.rejects(complete(gateway()), /killed/);
      t.mock.restoreAll();
      return Reflect.apply(files.setAttribute, files, given);
    });
    await assert.rejects(complete(gateway()), { code: "ServiceUnavailable" });
    await complete(gateway());
  });

  function requestCompletion(key: string, id: string, headers = new Map<string, string>()) {
    const objects = gateway();
    const part = "<Part><PartNumber>1</PartNumber><ETag>ab</ETag></Part>";
    return completeUpload({
      ...callOf(objects, key, {}),
      uploads: new Uploads(objects, Date.now),
      request: { headers, query: [["uploadId", id]], signedPath: "/" },
      body: { text: async () => `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>` },
      inTurn: (_name: string, work: () => Promise<unknown>) => work(),
    } as unknown as S3Call);
  }

  test("a completion keeps its turn when the call that takes it is repeated", async (t) => {
    const { complete } = await uploaded("own-turn", NONE);
    t.mock.method(files, "setAttribute", async (...given: unknown[]) => {
      t.mock.restoreAll();
      await Reflect.apply(files.setAttribute, files, given);
      return Reflect.apply(files.setAttribute, files, given);
    });
    const { etag } = await complete(gateway());
    assert.equal((await others.get(bucket, "own-turn")).etag, etag);
  });

  test("a completion without the turn waits for the object of the other one", async (t) => {
    const { id, complete } = await uploaded("awaited-turn", NONE);
    t.mock.method(files, "setAttribute", async (...given: unknown[]) => {
      t.mock.restoreAll();
      t.mock.method(FileOutStream.prototype, "publish", () => Promise.reject(new Error("held")));
      await assert.rejects(complete(gateway()), /held/);
      t.mock.restoreAll();
      t.mock.method(files, "exists", async () => {
        t.mock.restoreAll();
        await complete(others);
        return true;
      });
      return Reflect.apply(files.setAttribute, files, given);
    });
    assert.equal((await requestCompletion("awaited-turn", id)).status, 200);
  });

  for (const step of ["listStatus", "openFile", "setAttribute"] as const)
    for (const end of ["completed", "aborted"])
      test(`a completion says that its upload was ${end} before its ${step}`, async (t) => {
        const key = `ended-${step}-${end}`;
        const { id, complete, abort } = await uploaded(key, NONE);
        const overtake = async () => {
          t.mock.restoreAll();
          await (end === "aborted" ? abort() : complete(others));
        };
        if (step === "listStatus")
          t.mock.method(files, step, async function* (path: string) {
            await overtake();
            yield* files.listStatus(path);
          });
        else
          t.mock.method(files, step, async (...given: unknown[]) => {
            await overtake();
            return Reflect.apply(files[step], files, given);
          });
        const answer = requestCompletion(
          key,
          id,
          new Map(step === "openFile" ? [["if-none-match", "*"]] : []),
        );
        if (end === "aborted") await assert.rejects(answer, { code: "NoSuchUpload" });
        else assert.equal((await answer).status, 200);
      });

  test("a change with If-Match asks for the object once, and that compares it", async (t) => {
    await put("matched", "old");
    const { mock } = t.mock.method(MasterClient.prototype, "getStatus");
    const loadsOf = async (change: () => Promise<unknown>) => {
      mock.resetCalls();
      await change();
      const asked = mock.calls.map((call) => call.arguments);
      return asked.flatMap(([path, how]) => (path.endsWith("/matched") ? [how.loadMetadata] : []));
    };
    const write = () => put("matched", "new", { kind: "matches", header: "old" });
    assert.deepEqual(await loadsOf(write), ["ALWAYS"]);
    const removal = () => deleteObject(callOf(others, "matched", { "if-match": "new" }));
    assert.deepEqual(await loadsOf(removal), ["ALWAYS"]);
  });
});
