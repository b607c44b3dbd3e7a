import assert from "node:assert/strict";
import { test } from "node:test";
import { checkPolicy } from "./form_policy.ts";

const FIELDS = { bucket: "box", key: "up/a", "content-type": "image/png" };
const expiration = "2030-01-01T00:00:00Z";
const conditions = [
  { Bucket: "box" },
  ["Starts-With", "$Key", "up/"],
  ["starts-with", "$Content-Type", "image/"],
];

const check = (policy: unknown, fields: Record<string, string> = {}, nowMs = 0) =>
  checkPolicy(
    btoa(JSON.stringify(policy)),
    new Map(Object.entries({ ...FIELDS, ...fields })),
    nowMs,
  );

test("a policy that allows the fields gives the sizes of the file", () => {
  assert.deepEqual(check({ expiration, conditions }, { "x-ignore-a": "1" }), {
    minBytes: 0,
    maxBytes: Infinity,
  });
  const limited = [...conditions, ["content-length-range", 1, "9"]];
  assert.deepEqual(check({ expiration, conditions: limited }), { minBytes: 1, maxBytes: 9 });
});

test("each field needs a condition, and each condition must hold", () => {
  const denied = { code: "AccessDenied" };
  for (const fields of [
    { bucket: "boxes" },
    { key: "a" },
    { acl: "private" },
    { "content-type": "image/png,text/html" },
  ])
    assert.throws(() => check({ expiration, conditions }, fields), denied);
  assert.throws(() => check({ expiration, conditions: conditions.slice(1) }), denied);
  assert.throws(
    () => check({ expiration, conditions: [...conditions, { acl: "private" }] }),
    denied,
  );
  assert.throws(() => check({ expiration, conditions }, {}, Date.parse(expiration) + 1), /expired/);
});

test("a malformed policy allows nothing", () => {
  const wrong = [
    {},
    null,
    ["content-length-range", 0],
    ["content-length-range", -1, 0],
    ["eq", "key", ""],
  ];
  for (const policy of [
    null,
    { expiration },
    { conditions },
    { expiration: "2030-01-01 00:00:00+00:00", conditions },
    ...wrong.map((one) => ({ expiration, conditions: [one] })),
  ])
    assert.throws(() => check(policy), { code: "InvalidPolicyDocument" }, JSON.stringify(policy));
});
