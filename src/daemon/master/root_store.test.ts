import assert from "node:assert/strict";
import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createConfiguration } from "../../base/conf/configuration.ts";
import { INITIALIZE, Replica } from "../../master/commands/state_fixture.ts";
import { newFolder } from "../../master/leader/ufs_fixture.ts";
import { FakeWorld } from "../../master/namespace/master_fixture.ts";
import { FakeS3 } from "../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../ufs/s3/s3_ufs.ts";
import { isSameStore, RootStore } from "./root_store.ts";

test("a store is the same in another spelling, and behind a link, also before it is made", () => {
  const home = newFolder();
  mkdirSync(join(home, "moved"));
  symlinkSync(join(home, "moved"), join(home, "old"));
  assert.ok(isSameStore("s3://bucket/data", "s3a://bucket/data/"));
  assert.ok(isSameStore(`file://${home}/old/store`, `${home}/moved/store`));
  assert.ok(!isSameStore(`${home}/store`, `${home}/moved/store`));
  assert.ok(!isSameStore("s3://bucket/data", "s3://other/data"));
  assert.ok(!isSameStore("s3://bucket/data", "/data"));
});

test("a master ends for another root store, and for a directory bucket that it would change", async (t) => {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  s3.gate = () => ({ status: 400, code: "InvalidRequest" });
  const replica = new Replica();
  replica.run({ ...INITIALIZE, rootUfsUri: "s3://bucket/data" });
  /** @returns why a master with these settings ends, once the store has answered */
  const endsOf = async (settings: Readonly<Record<string, string>>) => {
    const ends = new Set<string>();
    const assignments = Object.entries(settings).map(([name, value]) => ({
      ...{ name: `alluxio.master.mount.table.root.${name}`, value, origin: "site:1" },
    }));
    const context = {
      configuration: createConfiguration([{ source: "SITE_PROPERTY", assignments }]),
      fatal: (_: number, message: string) => void ends.add(message),
      world: new FakeWorld(),
    };
    const store = new S3UnderFileSystem("/data", s3.options);
    const asked = t.mock.method(store, "requireSafeChanges");
    const root = new RootStore(context, () => store);
    root.check(replica.state.view);
    await assert.rejects(asked.mock.calls[0]?.result ?? assert.fail("it is asked at once"));
    root.check(replica.state.view);
    return [...ends].join();
  };
  assert.equal(await endsOf({ ufs: "s3a://bucket/data", readonly: "true" }), "");
  const other = await endsOf({ ufs: "s3://bucket/scratch", readonly: "true" });
  assert.match(other, /is s3:\/\/bucket\/data, but \S+ is s3:\/\/bucket\/scratch/);
  assert.match(await endsOf({ ufs: "s3://bucket/data" }), /directory bucket/);
});
