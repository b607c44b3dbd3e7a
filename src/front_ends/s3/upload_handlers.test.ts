import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import type { FileSystem } from "../../client/file_system.ts";
import { encodeAttributes } from "./attributes.ts";
import type { S3Call } from "./call.ts";
import { Objects } from "./objects.ts";
import { completeUpload } from "./upload_handlers.ts";
import { Uploads } from "./uploads.ts";

const ID = `${"0".repeat(12)}-${"0".repeat(24)}`;
const DOCUMENT =
  "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>a</ETag></Part></CompleteMultipartUpload>";

/** An earlier request has given the object its name, and its reply was lost. */
function completedUpload(hasUpload: boolean) {
  const file = { path: "/b/k", isCompleted: true, lengthBytes: 1, modifiedMs: 1 };
  const object = { ...file, id: 2n, xattr: encodeAttributes({ etag: "new", uploadId: ID }) };
  const upload = {
    name: `.rockpool-s3-upload-${ID}`,
    xattr: new Map([
      ["rockpool.s3.upload", Buffer.from('{"v":1,"key":"k"}')],
      ["rockpool.s3.over", Buffer.from("1")],
    ]),
  };
  const getStatus = async (path: string) => {
    if (path === "/b") return { isDirectory: true, xattr: new Map() };
    if (path !== file.path && !hasUpload) throw new RockpoolError("NOT_FOUND", "It is gone");
    if (path !== file.path) return upload;
    return object;
  };
  const fake: Partial<Record<keyof FileSystem, unknown>> = {
    getStatus,
    setAttribute: async () => {},
    openFile: async (path: string) => ({ status: await getStatus(path) }),
    delete: async () => {
      hasUpload = false;
    },
  };
  const options = { user: "me", overridesLocks: false, nowMs: () => 0 };
  const objects = new Objects(fake as unknown as FileSystem, options);
  const call = {
    ...{ bucket: "b", key: "k", objects, uploads: new Uploads(objects, options.nowMs) },
    request: { headers: new Map(), query: [["uploadId", ID]], signedPath: "/b/k" },
    body: { text: async () => DOCUMENT },
    signal: new AbortController().signal,
    inTurn: (_name: string, work: () => Promise<unknown>) => work(),
  } as unknown as S3Call;
  return { complete: () => completeUpload(call), hasUpload: () => hasUpload };
}

test("a repeated completion succeeds when the store has given the object its name", async () => {
  for (const hasUpload of [true, false]) {
    const earlier = completedUpload(hasUpload);
    assert.equal((await earlier.complete()).status, 200);
    assert.equal(earlier.hasUpload(), false);
  }
});
