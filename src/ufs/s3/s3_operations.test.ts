import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { dialState } from "../../base/world/dialer.ts";
import { deferred } from "../../base/world/waiting.ts";
import { TEMPORARY_PREFIX } from "../under_file_system.ts";
import { versionOfFile } from "../version.ts";
import { S3Bucket } from "./s3_client.ts";
import { FakeS3 } from "./s3_fixture.ts";
import { S3UnderFileSystem } from "./s3_ufs.ts";

const FIRST = { isFirst: true, isPlaceKnown: true };

/** A store that is not known to enforce conditions, and whose SDK has sent a read and a delete. */
async function taught(t: TestContext) {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  const store = new S3UnderFileSystem("/", s3.options);
  s3.put("file", "ours");
  const versions = [versionOfFile((await store.status("/file")) ?? assert.fail())];
  s3.put("first", "");
  await store.remove("/first", false);
  s3.asked = [];
  return { s3, store, versions };
}

/** Notes each confirmation and retraction. @param isDeposed whether only the first succeeds */
function confirming(isDeposed = false) {
  const steps: string[] = [];
  const lapse = deferred();
  const confirm = async () => {
    if (isDeposed && steps.length > 0) throw new Error("deposed");
    steps.push("confirmed");
    return () => {
      steps.push("retracted");
      lapse.resolve();
    };
  };
  return { steps, confirm, lapsed: lapse.promise };
}

test("a lookup finds files and directories, and overlooks temporary objects", async (t) => {
  const { s3, store } = await taught(t);
  s3.put("d ä/x", "");
  for (const name of ["a", "b", "c"])
    for (const folder of ["left", "used"]) s3.put(`${folder}/${TEMPORARY_PREFIX}${name}`, "");
  s3.put("used/x", "");
  const expected = { file: false, "d ä": true, missing: undefined, left: undefined, used: true };
  for (const expectsFile of [true, false])
    for (const [name, isDirectory] of Object.entries(expected))
      assert.equal((await store.status(`/${name}`, expectsFile))?.isDirectory, isDirectory, name);
});

test("a delete looks first, and leaves another version alone", async (t) => {
  const { s3, store, versions } = await taught(t);
  assert.equal(await store.remove("/file", false, { versions, ...FIRST }), true);
  assert.deepEqual([s3.asked, s3.texts], [["HEAD file", "DELETE file"], {}]);
  s3.put("file", "hers");
  const { steps, confirm } = confirming();
  await assert.rejects(store.remove("/file", false, { versions, confirm, ...FIRST }), {
    reason: "EXTERNAL_CHANGE",
  });
  assert.deepEqual([steps, s3.texts], [["confirmed", "retracted"], { file: "hers" }]);
});

test("a delete whose answer is lost is not retracted", async (t) => {
  const { s3, store, versions } = await taught(t);
  s3.gate = ({ method, socket }) => {
    if (method === "DELETE") socket.destroy();
    return null;
  };
  const { steps, confirm } = confirming();
  await assert.rejects(store.remove("/file", false, { versions, confirm, ...FIRST }), {
    status: "UNAVAILABLE",
  });
  assert.equal(steps.at(-1), "confirmed");
});

for (const isDeposed of [false, true]) {
  const fate = isDeposed ? "not sent without" : "sent after";

  test(`a delete whose look is slow is retracted meanwhile, and ${fate} a new confirmation`, async (t) => {
    const { s3, store, versions } = await taught(t);
    const { steps, confirm, lapsed } = confirming(isDeposed);
    s3.gate = () => lapsed.then(() => null);
    const removal = store.remove("/file", false, { versions, confirm, ...FIRST });
    assert.equal(await removal.catch(() => false), !isDeposed);
    assert.deepEqual(steps, ["confirmed", "retracted", ...(isDeposed ? [] : ["confirmed"])]);
    assert.deepEqual(s3.asked, ["HEAD file", ...(isDeposed ? [] : ["DELETE file"])]);
  });

  test(`a change whose connection is slow to open is ${fate} a new confirmation`, async (t) => {
    const addresses = [{ address: "127.0.0.1", family: 4 }];
    const resolve = t.mock.method(dialState(), "resolve", async () => addresses);
    const { s3 } = await taught(t);
    const endpoint = s3.options.endpoint?.replace("127.0.0.1", "localhost") ?? assert.fail();
    const bucket = new S3Bucket({ ...s3.options, endpoint, isPathStyle: true });
    await bucket.remove("first");
    const { steps, confirm, lapsed } = confirming(isDeposed);
    resolve.mock.mockImplementation(() => lapsed.then(() => addresses));
    await bucket.remove("file", confirm).catch(() => null);
    assert.deepEqual(steps, ["confirmed", "retracted", ...(isDeposed ? [] : ["confirmed"])]);
    assert.equal("file" in s3.texts, isDeposed);
  });
}
