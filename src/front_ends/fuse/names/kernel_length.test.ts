import assert from "node:assert/strict";
import { test } from "node:test";
import { KernelLength } from "./kernel_length.ts";

function told(...lengths: readonly number[]): KernelLength {
  const length = new KernelLength();
  for (const lengthBytes of lengths) length.tell(lengthBytes);
  return length;
}

const doubtsOf = (length: KernelLength, at: number) => [
  length.mayBeBelow(at),
  length.mayBeAbove(at),
];

test("the kernel has its first length, and may have discarded a later one", () => {
  assert.deepEqual(doubtsOf(told(5, 5), 5), [false, false]);
  assert.deepEqual(doubtsOf(told(5, 9), 9), [true, false]);
  assert.deepEqual(doubtsOf(told(9, 5), 5), [false, true]);
});

test("truncations and writes of this host leave no doubt", () => {
  const length = told(9, 5);
  length.set(0);
  length.raise(7);
  length.tell(7);
  assert.deepEqual(doubtsOf(length, 7), [false, false]);
});

test("a repeated call confirms a length, unless it had no lookup or met a notification", () => {
  const isConfirmedAfter = (meanwhile: (length: KernelLength) => void) => {
    const length = told(9, 5);
    length.beginProbe();
    meanwhile(length);
    length.endProbe();
    return !length.mayBeAbove(5);
  };
  const lookUp = (length: KernelLength) => length.tell(5);
  const overtaken = (length: KernelLength) => {
    lookUp(length);
    length.noteNotified();
  };
  assert.deepEqual([lookUp, () => {}, overtaken].map(isConfirmedAfter), [true, false, false]);
});

test("a second probe keeps the answer to the first, unless a read has changed the length", () => {
  for (const readBytes of [5, 3]) {
    const length = told(9);
    length.beginProbe();
    length.tell(5);
    length.allow(readBytes);
    length.beginProbe();
    length.endProbe();
    assert.equal(length.mayBeAbove(5), readBytes !== 5);
  }
});

test("a probe of callers that cannot be told apart lasts until a lookup has answered it", () => {
  const length = told(9, 5);
  length.beginProbe();
  length.noteNotified();
  length.renewProbe(5);
  assert.deepEqual([length.isProbed, length.mayBeAbove(5)], [true, true]);
  length.tell(5);
  length.renewProbe(5);
  assert.deepEqual([length.isProbed, length.mayBeAbove(5)], [false, false]);
});

test("a write that is under way leaves no doubt about the length before or after it", () => {
  const length = told(5);
  length.expect(9);
  for (const lengthBytes of [5, 9]) assert.deepEqual(doubtsOf(length, lengthBytes), [false, false]);
});
