import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parseAclEntries } from "../../../base/common/acl.ts";
import { instantOf } from "../../../base/common/posix.ts";
import { at, NO_CHANGE, STATUS, until } from "../../namespace/master_fixture.ts";
import { createMaster, newFolder, rejects, root } from "../ufs_fixture.ts";

const EVICT = { isRecursive: true, isAlluxioOnly: true };
const ENCRYPTED = '{"v":1,"meta":{"x-amz-key-v2":"c2VjcmV0"}}';
const REFUSAL = /only the masters have the S3 metadata of \/b\/object\./;

async function withObject(json: string, { isMounted = false } = {}) {
  const fixture = createMaster();
  const { fileSystem } = fixture;
  const ufsUri = newFolder();
  const options = { ufsUri, isReadOnly: false, isShared: false, properties: new Map() };
  const mount = (isRemount: boolean) => fileSystem.mount(root, at("/b"), { ...options, isRemount });
  if (isMounted) {
    writeFileSync(join(ufsUri, "object"), "x");
    await mount(false);
  } else fixture.put("b/object");
  const xattr = { strategy: "UNION_REPLACE", xattr: { "rockpool.s3": Buffer.from(json) } } as const;
  await fileSystem.setAttribute(root, at("/b/object"), { ...NO_CHANGE, xattr });
  const metadata = async () => {
    const status = await fileSystem.getStatus(root, at("/b/object"), STATUS);
    return Buffer.from(
      fixture.state.view.existing(status.id).xattr["rockpool.s3"] ?? [],
    ).toString();
  };
  return { ...fixture, mount, metadata };
}

for (const path of [at("/b"), at("/b/object")]) {
  test(`evicting ${path} discards an object's metadata only when unchecked`, async () => {
    const { fileSystem, metadata } = await withObject(ENCRYPTED);
    await rejects(fileSystem.remove(root, path, EVICT), "FAILED_PRECONDITION", REFUSAL);
    assert.equal(await metadata(), ENCRYPTED);
    await fileSystem.remove(root, path, { ...EVICT, isUnchecked: true });
    assert.equal(await metadata(), "");
  });

  test(`the TTL action DELETE_ALLUXIO on ${path} frees blocks and keeps the metadata`, async () => {
    const { fileSystem, world, removedBlocks, metadata } = await withObject(ENCRYPTED);
    await fileSystem.setAttribute(root, path, {
      ...NO_CHANGE,
      ttlMs: 1,
      ttlAction: "DELETE_ALLUXIO",
    });
    world.pass(Date.now() - world.clock.wallMs()); // the store dates the file
    await until(() => {
      world.pass(1000);
      return removedBlocks.length > 0;
    });
    assert.equal(await metadata(), ENCRYPTED);
  });
}

type Master = ReturnType<typeof createMaster>;
const FILE = at("/f");

for (const [what, set] of Object.entries({
  "extended attributes": ({ fileSystem }: Master) =>
    fileSystem.setAttribute(root, FILE, {
      ...NO_CHANGE,
      xattr: { strategy: "UNION_REPLACE", xattr: { "user.origin": Buffer.from("survey") } },
    }),
  "modification time": ({ posix }: Master) =>
    posix.setAttributes(root, FILE, { mtime: instantOf(1_000_000) }),
  ACL: ({ fileSystem }: Master) =>
    fileSystem.setAcl(root, FILE, {
      action: "MODIFY",
      entries: parseAclEntries("user:ann:r--", { hasBits: true, isDefault: false }),
      isRecursive: false,
    }),
}))
  test(`a file is evicted with its ${what} only when unchecked`, async () => {
    const master = createMaster();
    master.put("old");
    master.world.pass(Date.now() - master.world.clock.wallMs()); // the store dates the file
    await master.fileSystem.rename(root, at("/old"), FILE, { isOverwrite: false });
    await master.fileSystem.remove(root, FILE, EVICT);
    await set(master);
    await rejects(master.fileSystem.remove(root, FILE, EVICT), "FAILED_PRECONDITION", RegExp(what));
    await master.fileSystem.remove(root, FILE, { ...EVICT, isUnchecked: true });
  });

test("a store with such an object is evicted only when unchecked", async () => {
  const { fileSystem, metadata } = await withObject(ENCRYPTED, { isMounted: true });
  const removal = { ...EVICT, unmounts: true };
  await rejects(fileSystem.remove(root, at("/b"), removal), "FAILED_PRECONDITION", REFUSAL);
  assert.equal(await metadata(), ENCRYPTED);
  await fileSystem.remove(root, at("/b"), { ...removal, isUnchecked: true });
  assert.equal((await fileSystem.mountPoints(root)).length, 1);
});

test("an unmount or remount discards a key only when unchecked, and a tool's time always", async () => {
  const withMeta = (meta: object) =>
    withObject(JSON.stringify({ v: 1, meta }), { isMounted: true });
  await (await withMeta({ mtime: "1700000000.5" })).fileSystem.unmount(root, at("/b"));
  const { fileSystem, mount } = await withMeta({ mtime: "1", "x-amz-key-v2": "a2V5" });
  for (const change of [() => fileSystem.unmount(root, at("/b")), () => mount(true)])
    await rejects(change(), "FAILED_PRECONDITION", /have the S3 metadata of \/b\/object/);
  await fileSystem.unmount(root, at("/b"), true);
  assert.equal((await fileSystem.mountPoints(root)).length, 1);
});

test("tags, locks and encodings are kept; digests, types and damaged attributes are not", async () => {
  const kept = ['"tags":{"a":"b"}', '"hold":true', '"headers":{"content-encoding":"gzip"}'];
  const evicted = ['"etag":"00","headers":{"content-type":"text/plain"}', '"hold":false', '"me'];
  for (const fields of [...kept, ...evicted]) {
    const { fileSystem } = await withObject(`{"v":1,${fields}}`);
    const eviction = fileSystem.remove(root, at("/b"), EVICT);
    await (kept.includes(fields) ? rejects(eviction, "FAILED_PRECONDITION") : eviction);
  }
});
