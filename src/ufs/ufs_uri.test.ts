import assert from "node:assert/strict";
import { test } from "node:test";
import { canonicalLocation } from "../base/common/store_location.ts";

test("canonicalLocation() gives one store for all notations of an Azure container", () => {
  const stores = [
    "wasb://box@pond.blob.core.windows.net/a",
    "wasbs://box@pond.blob.core.windows.net/a",
    "abfs://box@pond.dfs.core.windows.net/a",
    "ABFSS://box@Pond.dfs.core.windows.net/a",
  ].map((uri) => canonicalLocation(uri).store);
  assert.deepEqual([...new Set(stores)], ["wasb://box@pond.blob.core.windows.net"]);
});
