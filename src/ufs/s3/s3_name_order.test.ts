import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { FakeS3 } from "./s3_fixture.ts";
import { NameOrder } from "./s3_name_order.ts";
import { S3UnderFileSystem } from "./s3_ufs.ts";

/** Passes keys in pages, and checks that each comes once, and none before an earlier limit. */
async function limitsOf(
  keys: readonly string[],
  pageSize: number,
  isDirectory = async (name: string) => keys.includes(`${name}/`),
) {
  const order = new NameOrder("d/", isDirectory);
  const limits: (string | undefined)[] = [];
  const passed: string[] = [];
  for (let at = 0; at < keys.length; at += pageSize) {
    const page = keys.slice(at, at + pageSize);
    const files = page.filter((key) => !key.endsWith("/"));
    const { directories, before } = await order.take({
      objects: files.map((key) => ({
        key: `d/${key}`,
        lengthBytes: 0,
        lastModifiedMs: 0,
        etag: "",
      })),
      prefixes: page.filter((key) => key.endsWith("/")).map((key) => `d/${key}`),
    });
    for (const name of [...files, ...directories])
      assert.ok(
        limits.every((limit = "") => name >= limit),
        `${name} after ${limits} in ${keys}`,
      );
    passed.push(...files, ...directories.map((name) => `${name}/`));
    limits.push(before);
  }
  assert.deepEqual(passed.sort(), keys.toSorted());
  return limits;
}

const PARTS = ["part-1", "part-2", "part-3", "part-4", "part-5", "part-6"];

test("a name that holds back a page is asked for once", async () => {
  const asked: string[] = [];
  const limits = await limitsOf([...PARTS, "part/"], 2, async (name) => asked.push(name) > 0);
  assert.deepEqual(limits.slice(0, 3), [undefined, "part-4", "part-6"]);
  assert.deepEqual(asked, ["part"]);
});

test("a name that the store does not tell about holds the limit", async () => {
  const refuse = () => Promise.reject(new RockpoolError("PERMISSION_DENIED", "No"));
  assert.deepEqual(await limitsOf([...PARTS, "part/"], 2, refuse), [
    undefined,
    ...["part", "part", "part"],
  ]);
});

test("a store that lists in no order gets no limits", async () => {
  assert.deepEqual(await limitsOf(["c", "b", "e", "f", "a"], 2), [undefined, undefined, undefined]);
});

test("limits hold for any names and pages", async () => {
  let seed = 1;
  const below = (count: number) => {
    seed = (seed * 48_271) % 0x7fff_ffff;
    return seed % count;
  };
  const newKey = () => {
    const name = Array.from({ length: 1 + below(5) }, () => "a0-! "[below(5)]).join("");
    return below(2) === 0 ? name : `${name}/`;
  };
  for (let round = 0; round < 300; round++)
    await limitsOf([...new Set(Array.from({ length: 60 }, newKey))].sort(), 1 + below(6));
});

test("a bucket passes a directory ahead of its key, and once", async (context) => {
  const s3 = new FakeS3();
  await s3.start();
  context.after(() => s3.stop());
  s3.keysAtOnce = 2;
  for (const key of [...PARTS, "part/below"]) s3.put(`d/${key}`, "x");
  const pieces: string[] = [];
  await new S3UnderFileSystem("/", s3.options).listInPieces("/d", async (children, before = "") => {
    pieces.push(`${children.map(({ name }) => name)} < ${before}`);
  });
  const expected = ["part-1,part-2 < ", "part-3,part-4,part < part-4", "part-5,part-6 < part-6"];
  assert.deepEqual(pieces, [...expected, " < "]);
});
