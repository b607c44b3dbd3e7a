import assert from "node:assert/strict";
import { test } from "node:test";
import { refusalOf } from "./storable_names.ts";

const LONG_ROOT = `s3a://bucket/${"d".repeat(768)}`;
const CASES = [
  ["hdfs://nn:8020/data", "log-12:00", "EINVAL"],
  ["swebhdfs://nn:9871/", ".snapshot", "EINVAL"],
  ["hdfs://nn:8020/data", "n".repeat(255), null],
  ["s3://bucket/data", "log-12:00", null],
  ["/folder", "log-12:00", null],
  [LONG_ROOT, "n".repeat(255), null],
  [`${LONG_ROOT}d`, "n".repeat(255), "ENAMETOOLONG"],
] as const;

for (const [ufsRoot, name, code] of CASES)
  test(`${name.slice(0, 9)} in ${ufsRoot.slice(0, 20)} gets ${code ?? "through"}`, () => {
    assert.equal(refusalOf(`${ufsRoot}/${name}`), code);
  });
