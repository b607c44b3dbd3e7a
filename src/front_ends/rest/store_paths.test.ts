import assert from "node:assert/strict";
import { test } from "node:test";
import { fsspecName } from "./store_paths.ts";

test("listings name files as fsspec does for their store", () => {
  const names = {
    "s3://bucket/dir/": "bucket/dir",
    "gs://bucket": "bucket",
    "file:///data/a": "/data/a",
    "hdfs://nn:8020/a": "hdfs://nn:8020/a",
    "alluxio://cluster/": "alluxio://cluster",
    "/": "",
  };
  assert.deepEqual(Object.keys(names).map(fsspecName), Object.values(names));
});
