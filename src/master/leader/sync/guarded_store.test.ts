import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { FakeS3 } from "../../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../../ufs/s3/s3_ufs.ts";
import { FakeWorld } from "../../namespace/master_fixture.ts";
import { CircuitBreaker, DOWN_AFTER_MS } from "../circuit_breaker.ts";
import { guarded } from "./guarded_store.ts";

for (const question of ["missingDisk", "isLink"] as const)
  test(`a bucket stays away when ${question}() is answered without it`, async (t) => {
    const s3 = new FakeS3();
    await s3.start();
    t.after(() => s3.stop());
    const ufs = new S3UnderFileSystem("/", s3.options);
    t.mock.method(ufs, "status", () => Promise.reject(new RockpoolError("UNAVAILABLE", "away")));
    const world = new FakeWorld();
    const store = guarded(ufs, new CircuitBreaker(world, () => ufs, "s3://bucket"));
    await assert.rejects(store.status("/f"), { status: "UNAVAILABLE" });
    world.pass(DOWN_AFTER_MS);
    await store[question]?.("/f");
    await assert.rejects(store.status("/f"), { status: "DEADLINE_EXCEEDED" });
  });
