import assert from "node:assert/strict";
import { test } from "node:test";
import { changeState, lockState } from "../../base/common/object_lock.ts";
import { headersOfLock, lockOfHeaders, newLock } from "./locks.ts";

const NOW = Date.parse("2026-01-31T12:00:00Z");
const DAY = 24 * 3_600_000;
const FREE = { retention: null, isHeld: null };
const governed = { mode: "GOVERNANCE", untilMs: NOW + DAY } as const;
const complied = { mode: "COMPLIANCE", untilMs: NOW + DAY } as const;

test("lockOfHeaders() reads what headersOfLock() writes", () => {
  for (const lock of [FREE, { retention: governed, isHeld: true }, { ...FREE, isHeld: false }]) {
    const headers = new Map(Object.entries(headersOfLock(lock)));
    assert.deepEqual(lockOfHeaders(headers, NOW), lock);
  }
});

test("lockOfHeaders() refuses half a retention, times that are over, and unknown words", () => {
  const [mode, until] = ["x-amz-object-lock-mode", "x-amz-object-lock-retain-until-date"] as const;
  const later = "2027-01-01T00:00:00Z";
  const wrong: readonly (readonly [string, string])[][] = [
    [[mode, "GOVERNANCE"]],
    [[until, later]],
    [
      [mode, "GOVERNANCE"],
      [until, "2025-01-01T00:00:00Z"],
    ],
    [
      [mode, "GOVERNANCE"],
      [until, "tomorrow"],
    ],
    [
      [mode, "governance"],
      [until, later],
    ],
    [["x-amz-object-lock-legal-hold", "on"]],
  ];
  for (const headers of wrong)
    assert.throws(() => lockOfHeaders(new Map(headers), NOW), { code: "InvalidArgument" });
});

test("newLock() gives the bucket's retention to objects without one", () => {
  const usual = { mode: "COMPLIANCE", unit: "Days", count: 2 } as const;
  const untilMs = NOW + 2 * DAY;
  assert.deepEqual(newLock(FREE, { retention: usual }, NOW).retention, {
    mode: "COMPLIANCE",
    untilMs,
  });
  const years = newLock(FREE, { retention: { ...usual, unit: "Years" } }, NOW).retention;
  assert.equal(years?.untilMs, Date.parse("2028-01-31T12:00:00Z"));
  const own = { retention: governed, isHeld: null };
  assert.equal(newLock(own, { retention: usual }, NOW), own);
  assert.equal(newLock(FREE, { retention: null }, NOW), FREE);
});

test("lockState() ends with the retention, but not before the legal hold", () => {
  assert.equal(lockState(FREE, NOW), "free");
  assert.equal(lockState({ retention: governed, isHeld: false }, NOW), "owner");
  assert.equal(lockState({ retention: complied, isHeld: null }, NOW), "locked");
  assert.equal(lockState({ retention: complied, isHeld: null }, NOW + DAY), "free");
  assert.equal(lockState({ retention: governed, isHeld: true }, NOW + DAY), "locked");
});

test("changeState() lets everybody prolong a retention, and nobody shorten compliance", () => {
  const later = { untilMs: NOW + 2 * DAY };
  for (const retention of [governed, complied]) {
    const lock = { retention, isHeld: null };
    assert.equal(changeState(lock, { ...retention, ...later }, NOW), "free");
    assert.equal(changeState(lock, retention, NOW), "free");
    const shorter = { ...retention, untilMs: NOW + 1 };
    const wanted = retention === governed ? "owner" : "locked";
    assert.equal(changeState(lock, shorter, NOW), wanted);
    assert.equal(changeState(lock, null, NOW), wanted);
  }
  assert.equal(changeState({ retention: governed, isHeld: null }, complied, NOW), "owner");
  assert.equal(changeState(FREE, null, NOW), "free");
});
