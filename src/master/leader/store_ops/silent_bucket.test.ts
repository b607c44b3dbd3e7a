/** A delete in a bucket that falls silent: at the look before the delete, or at the delete. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { deferred } from "../../../base/world/waiting.ts";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import { at, createMasterFixture, until } from "../../namespace/master_fixture.ts";
import { ended, list, rejects, root } from "../ufs_fixture.ts";

const ONE_FILE = { isRecursive: false, isAlluxioOnly: false };

for (const silentAt of ["HEAD", "DELETE"])
  test(`a delete that times out at its ${silentAt} is ${silentAt === "HEAD" ? "withdrawn" : "completed"}`, async (t) => {
    const s3 = new FakeS3();
    await s3.start();
    t.after(() => s3.stop());
    for (const key of ["first", "f"]) s3.put(key, "bytes");
    const ufs = new S3UnderFileSystem("/", s3.options);
    const master = createMasterFixture({ ufs, rootUfsUri: "s3://bucket" });
    await list(master, "/");
    await master.fileSystem.remove(root, at("/first"), ONE_FILE); // the SDK sends the first

    const [silent, back, over] = [deferred(), deferred<null>(), deferred()];
    let isSilent = false;
    s3.gate = ({ method }) => {
      if (method === "DELETE") silent.resolve();
      isSilent ||= method === silentAt;
      return isSilent ? back.promise : null;
    };
    const remove = ufs.remove.bind(ufs);
    ufs.remove = (path, isRecursive, removal) => {
      const confirm = async () => {
        const retract = await removal?.confirm?.();
        return () => {
          retract?.();
          if (silentAt === "HEAD") silent.resolve();
        };
      };
      return remove(path, isRecursive, { ...removal, confirm }).finally(over.resolve);
    };
    const failed = rejects(master.fileSystem.remove(root, at("/f"), ONE_FILE), "UNAVAILABLE");
    await silent.promise;
    await ended(master.world, failed);
    back.resolve(null);
    await over.promise;
    await until(() => master.state.view.intents(0, 1).length === 0);
    const left = silentAt === "HEAD" ? ["f"] : [];
    assert.deepEqual(Object.keys(s3.texts), left);
    assert.deepEqual(
      await list(master, "/"),
      left.map((name) => `/${name}`),
    );
  });
