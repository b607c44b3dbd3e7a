import assert from "node:assert/strict";
import { test } from "node:test";
import { changedObjects } from "../../ufs/s3/s3_events.ts";
import { placesOf } from "./event_sync.ts";

const MOUNTS = [{ path: "/m", ufsUri: "s3a://lake/data/" }];
const entity = (key: string, name = "lake") => ({ bucket: { name }, object: { key } });
const pathsOf = (event: unknown) =>
  changedObjects(JSON.stringify(event)).flatMap((object) =>
    placesOf(MOUNTS, object).map(({ path }) => path),
  );

test("events of S3, SNS and EventBridge name paths of the mount", () => {
  const direct = { Records: [{ s3: entity("data%2Fa+b") }] };
  for (const event of [direct, { Message: JSON.stringify(direct) }, { detail: entity("data/a b") }])
    assert.deepEqual(pathsOf(event), ["/m/a b"]);
});

test("other events name none", () => {
  const others = [entity("data/../x"), entity("data2/x"), entity("data/x", "pond"), {}];
  const read = { eventName: "s3:ObjectAccessed:Head", s3: entity("data/x") };
  for (const event of [
    null,
    { Event: "s3:TestEvent" },
    { Records: [read, ...others.map((s3) => ({ s3 }))] },
  ])
    assert.deepEqual(pathsOf(event), []);
});
