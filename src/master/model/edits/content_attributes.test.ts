import assert from "node:assert/strict";
import { test } from "node:test";
import { RULES } from "../rules.ts";
import { fieldsOf, OBJECT, xattrForNewContent } from "./content_attributes.ts";

test("an edit drops every digest, and replays the entries of each older level as it did", () => {
  const meta = { team: "a", sha256: "b", "csv-sha256": "c" };
  const old = { [OBJECT]: Buffer.from(JSON.stringify({ v: 1, meta })) };
  const keptAt = (rules: number) =>
    Object.keys(Object(new Map(fieldsOf(xattrForNewContent(old, { rules })[OBJECT])).get("meta")));
  assert.deepEqual([14, 15, 16, RULES].map(keptAt), [
    ["team", "sha256", "csv-sha256"],
    ["team"],
    ["team", "csv-sha256"],
    ["team"],
  ]);
});
