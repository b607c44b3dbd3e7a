import assert from "node:assert/strict";
import { test } from "node:test";
import { FIRST_SLOTS, SLOTS, StoreLimiter } from "./store_limiter.ts";

const turn = () => new Promise<void>((resolve) => setImmediate(resolve));

/** A store whose calls wait until the test answers them. */
class SilentStore {
  /** Changes when the folder is mounted or unmounted. */
  mount = "first";
  isBack = false;
  readonly limiter = new StoreLimiter("/nowhere", {
    mountOver: () => this.mount,
    ask: () => (this.isBack ? Promise.resolve() : new Promise(() => {})),
  });
  readonly begun: number[] = [];
  readonly #answers: (() => void)[] = [];

  call(number: number): Promise<number> {
    return this.limiter.run(() => {
      this.begun.push(number);
      return new Promise((resolve) => this.#answers.push(() => resolve(number)));
    });
  }

  async answer(): Promise<void> {
    this.#answers.shift()?.();
    await turn();
  }
}

const NUMBERS = Array.from({ length: 3 * SLOTS }, (_, number) => number);

test("an idle store that hangs gets few calls, and more once it answers, in order", async () => {
  const store = new SilentStore();
  const calls = NUMBERS.map((number) => store.call(number));
  assert.deepEqual(store.begun, NUMBERS.slice(0, FIRST_SLOTS));
  await store.answer();
  assert.deepEqual(store.begun, NUMBERS.slice(0, 1 + SLOTS));
  for (const _ of NUMBERS) await store.answer();
  assert.deepEqual(await Promise.all(calls), NUMBERS);
  const later = NUMBERS.map((number) => store.call(number));
  assert.equal(store.begun.length, NUMBERS.length + FIRST_SLOTS);
  for (const _ of NUMBERS) await store.answer();
  await Promise.all(later);
});

test("calls fail when the store has not answered for long", async (context) => {
  let nowMs = 0;
  context.mock.method(performance, "now", () => nowMs);
  const store = new SilentStore();
  const begun = NUMBERS.slice(0, FIRST_SLOTS).map((number) => store.call(number));
  const waiting = store.call(98);
  waiting.catch(() => {});
  nowMs = 61_000;
  for (const call of [store.call(99), waiting])
    await assert.rejects(call, /The under store \/nowhere does not answer/);
  for (const _ of begun) await store.answer();
  assert.deepEqual(await Promise.all(begun), NUMBERS.slice(0, FIRST_SLOTS));
  const next = store.call(100);
  await store.answer();
  assert.equal(await next, 100);
});

test("files are closed and given up at last although their store did not answer for long", async (context) => {
  let nowMs = 0;
  context.mock.method(performance, "now", () => nowMs);
  const store = new SilentStore();
  const begun = NUMBERS.slice(0, FIRST_SLOTS).map((number) => store.call(number));
  const freed: string[] = [];
  const free = (what: string) => async () => void freed.push(what);
  const version = { fingerprint: "", formerFingerprints: [], lengthBytes: 0 };
  const reader = store.limiter.reader({ version, read: async () => 0, close: free("reader") });
  const never = () => Promise.reject(new Error("The store does not answer"));
  const writer = store.limiter.writer({ write: never, commit: never, abort: free("writer") });
  nowMs = 61_000;
  for (const free of [() => reader.close(), () => writer.commit()])
    await assert.rejects(free, /does not answer/);
  await assert.rejects(store.call(99), /does not answer/);
  assert.deepEqual(freed, []);
  for (const _ of begun) await store.answer();
  await Promise.all(begun);
  assert.deepEqual(freed, ["reader", "writer"]);
});

test("a folder that is unmounted under calls that never return is used again", async (context) => {
  let nowMs = 0;
  context.mock.method(performance, "now", () => nowMs);
  const store = new SilentStore();
  for (const number of NUMBERS.slice(0, FIRST_SLOTS)) void store.call(number);
  nowMs = 61_000;
  const fails = () => assert.rejects(store.call(99), /does not answer/);
  await fails();
  store.isBack = true;
  await fails();
  await fails(); // nothing was mounted or unmounted, so it is not looked at
  store.mount = "second";
  await fails();
  await turn();
  const begun = NUMBERS.map((number) => store.call(number));
  assert.equal(store.begun.length, 2 * FIRST_SLOTS);
  for (let i = 0; i < FIRST_SLOTS; i++) await store.answer(); // the lost calls
  assert.equal(store.begun.length, 2 * FIRST_SLOTS);
  for (const _ of NUMBERS) await store.answer();
  assert.deepEqual(await Promise.all(begun), NUMBERS);
});

test("a folder that answers, but hangs on some files, loses its calls once only", async (context) => {
  let nowMs = 0;
  context.mock.method(performance, "now", () => nowMs);
  const store = new SilentStore();
  store.isBack = true;
  for (let minute = 1; minute < 5; minute++) {
    for (const number of NUMBERS) store.call(number).catch(() => undefined);
    nowMs += 61_000;
    await assert.rejects(store.call(99), /does not answer/);
    await turn();
  }
  assert.equal(store.begun.length, 2 * FIRST_SLOTS);
});
