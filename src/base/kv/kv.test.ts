import assert from "node:assert/strict";
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import * as fc from "fast-check";
import { isRockpoolError } from "../common/errors.ts";
import { poll } from "../world/waiting.ts";
import type { KeyValueReader, KeyValueStore, RangeOptions } from "./kv.ts";
import { openLmdb } from "./lmdb_kv.ts";
import { MemoryKeyValueStore } from "./memory_kv.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-kv-"));
after(() => rmSync(folder, { recursive: true, force: true }));
let opened = 0;

/** Commits only when it has to. */
const openDelayed = (at: string) => openLmdb(at, { commitDelayMs: 3_600_000 }).store;

const implementations: Readonly<Record<string, () => KeyValueStore>> = {
  memory: () => new MemoryKeyValueStore(),
  lmdb: () => openLmdb(join(folder, `store-${opened++}`)).store,
  "lmdb with delayed commits": () => openDelayed(join(folder, `store-${opened++}`)),
};
const bytes = (...values: number[]) => Uint8Array.from(values);
const rows = (reader: KeyValueReader, options: Partial<RangeOptions> = {}) =>
  [...reader.range({ start: bytes(0), end: bytes(255, 255, 255), ...options })].map(
    ({ key, value }) => `${Buffer.from(key).toString("hex")}=${Buffer.from(value).toString("hex")}`,
  );

for (const [name, create] of Object.entries(implementations)) {
  test(`${name}: a transaction reads its own writes, and an error undoes them`, async () => {
    const store = create();
    store.transact((t) => {
      t.put(bytes(1), bytes(10));
      t.put(bytes(2), bytes(20));
      assert.deepEqual(rows(t), ["01=0a", "02=14"]);
    });
    assert.throws(
      () =>
        store.transact((t) => {
          t.put(bytes(1), bytes(11));
          t.put(bytes(3), bytes(30));
          t.remove(bytes(2));
          assert.deepEqual([...(t.get(bytes(1)) ?? [])], [11]);
          assert.equal(t.get(bytes(2)), undefined);
          assert.deepEqual(rows(t), ["01=0b", "03=1e"]);
          throw new Error("no");
        }),
      /no/,
    );
    assert.deepEqual(rows(store), ["01=0a", "02=14"]);
    await store.close();
  });

  test(`${name}: reads after a commit in the same turn see it`, async () => {
    const store = create();
    assert.equal(store.get(bytes(7)), undefined);
    store.transact((t) => t.put(bytes(7), bytes(1)));
    assert.deepEqual([...(store.get(bytes(7)) ?? [])], [1]);
    store.transact((t) => t.remove(bytes(7)));
    assert.equal(store.get(bytes(7)), undefined);
    await store.close();
  });

  test(`${name}: values are the caller's, and inputs may be reused`, async () => {
    const store = create();
    const key = bytes(1);
    const value = bytes(5);
    store.transact((t) => {
      t.put(key, value);
      key[0] = 2;
      value[0] = 6;
      t.put(key, value);
    });
    const all = [...store.range({ start: bytes(0), end: bytes(9) })];
    assert.deepEqual(
      all.map((row) => [...row.key, ...row.value]),
      [
        [1, 5],
        [2, 6],
      ],
    );
    const first = store.get(bytes(1));
    store.get(bytes(2));
    assert.deepEqual([...(first ?? [])], [5]);
    await store.close();
  });

  test(`${name}: empty values and long keys are kept`, async () => {
    const store = create();
    const long = new Uint8Array(1978).fill(7);
    store.transact((t) => t.put(long, bytes()));
    assert.equal(store.get(long)?.length, 0);
    await store.close();
  });
}

test("all stores agree with each other on random transactions and ranges", async () => {
  const key = fc.uint8Array({ minLength: 1, maxLength: 3 });
  const change = fc.record({
    key,
    value: fc.option(fc.uint8Array({ maxLength: 4 })),
  });
  const transaction = fc.record({
    changes: fc.array(change, { maxLength: 8 }),
    isAborted: fc.boolean(),
    start: key,
    end: key,
    limit: fc.option(fc.nat(5)),
    reverse: fc.boolean(),
  });
  const stores = Object.values(implementations).map((create) => create());
  await fc.assert(
    fc.property(fc.array(transaction, { maxLength: 10 }), (transactions) => {
      for (const { changes, isAborted, start, end, limit, reverse } of transactions) {
        const options = { start, end, reverse, ...(limit === null ? {} : { limit }) };
        const seen = stores.map((store) => {
          let inside: string[] = [];
          try {
            store.transact((t) => {
              for (const { key: at, value } of changes)
                if (value === null) t.remove(at);
                else t.put(at, value);
              inside = rows(t, options);
              if (isAborted) throw new RangeError("abort");
            });
          } catch (error) {
            if (!(error instanceof RangeError)) throw error;
          }
          return [inside, rows(store, options), rows(store)];
        });
        for (const other of seen.slice(1)) assert.deepEqual(other, seen[0]);
      }
    }),
    { numRuns: 60 },
  );
  for (const store of stores) await store.close();
});

/** The rows that the next process would find if this one crashed now. */
async function rowsAfterCrash(at: string): Promise<string[]> {
  const copy = join(folder, `store-${opened++}`);
  cpSync(at, copy, { recursive: true });
  rmSync(join(copy, "store.lock"));
  const { store } = openLmdb(copy);
  const found = rows(store);
  await store.close();
  return found;
}

test("delayed commits: a crash loses only the latest transactions, and closing loses none", async () => {
  const at = join(folder, "delayed");
  const store = openDelayed(at);
  const put = (key: number, value = bytes(key)) => store.transact((t) => t.put(bytes(key), value));
  put(1);
  assert.deepEqual(await rowsAfterCrash(at), []);
  put(2, new Uint8Array(200_000)); // more than may wait
  put(3);
  assert.equal((await rowsAfterCrash(at)).length, 2);
  assert.equal(rows(store).length, 3);
  await store.close();
  const again = openLmdb(at).store;
  assert.equal(rows(again).length, 3);
  await again.close();
});

test("delayed commits: the last transaction is committed without another one", async () => {
  const at = join(folder, "timed");
  const { store } = openLmdb(at, { commitDelayMs: 1 });
  store.transact((t) => t.put(bytes(1), bytes(10)));
  await poll(async () => (await rowsAfterCrash(at)).length === 1, { everyMs: 1 });
  assert.deepEqual(await rowsAfterCrash(at), ["01=0a"]);
  await store.close();
});

test("delayed commits: a snapshot has all earlier transactions, and no later one", async () => {
  const store = openDelayed(join(folder, "snapshot"));
  store.transact((t) => t.put(bytes(1), bytes(10)));
  const snapshot = store.snapshot();
  store.transact((t) => t.put(bytes(1), bytes(11)));
  assert.deepEqual([rows(snapshot), snapshot.get(bytes(1))], [["01=0a"], bytes(10)]);
  assert.deepEqual(rows(store), ["01=0b"]);
  await store.close();
});

test("openLmdb() keeps committed rows, and discards them after a reboot without a clean shutdown", async () => {
  const at = join(folder, "reboot");
  const bootIdPath = join(folder, "boot_id");
  writeFileSync(bootIdPath, "one\n");
  const put = (store: KeyValueStore) => store.transact((t) => t.put(bytes(1), bytes(1)));

  const first = openLmdb(at, { bootIdPath });
  assert.equal(first.discardReason, null);
  put(first.store);
  await first.store.close();

  writeFileSync(bootIdPath, "two\n"); // a reboot after a clean shutdown
  const second = openLmdb(at, { bootIdPath });
  assert.equal(second.discardReason, null);
  assert.equal(second.store.get(bytes(1))?.length, 1);
  await second.store.close();

  const mark = join(at, "opened.json");
  const died = (bootId: string) =>
    writeFileSync(
      mark,
      JSON.stringify({ bootId, mounting: "1", isClean: false, schemaVersion: 0 }),
    );
  died("two"); // the process
  const third = openLmdb(at, { bootIdPath, mounting: "1" });
  assert.equal(third.discardReason, null);
  assert.equal(third.store.get(bytes(1))?.length, 1);
  await third.store.close();

  died("one"); // the machine
  const fourth = openLmdb(at, { bootIdPath });
  assert.notEqual(fourth.discardReason, null);
  assert.equal(fourth.store.get(bytes(1)), undefined);
  await fourth.store.close();

  writeFileSync(mark, "{"); // a truncated mark proves nothing
  const fifth = openLmdb(at, { bootIdPath: join(folder, "absent") });
  assert.notEqual(fifth.discardReason, null);
  await fifth.store.close();
});

test("openLmdb() discards rows of another version, or of none, and says why", async () => {
  const at = join(folder, "versions");
  const openAndPut = async (schemaVersion: number) => {
    const { store, discardReason } = openLmdb(at, { schemaVersion });
    const isEmpty = store.get(bytes(1)) === undefined;
    store.transact((t) => t.put(bytes(1), bytes(1)));
    await store.close();
    return { isEmpty, discardReason };
  };
  assert.deepEqual(await openAndPut(1), { isEmpty: true, discardReason: null });
  assert.deepEqual(await openAndPut(1), { isEmpty: false, discardReason: null });
  for (const schemaVersion of [2, 1]) {
    const { isEmpty, discardReason } = await openAndPut(schemaVersion);
    assert.equal(isEmpty, true);
    assert.match(discardReason ?? "", /rows are of version \d, and this program uses version \d/);
    // The build that wrote the rows can still use them.
    assert.ok(existsSync(join(at, `store.version-${schemaVersion === 2 ? 1 : 2}.mdb`)));
  }
  const mark = join(at, "opened.json");
  const { schemaVersion, ...unversioned } = JSON.parse(readFileSync(mark, "utf8"));
  assert.equal(schemaVersion, 1);
  writeFileSync(mark, JSON.stringify(unversioned));
  const { isEmpty, discardReason } = await openAndPut(1);
  assert.equal(isEmpty, true);
  assert.match(discardReason ?? "", /does not say of which version/);
});

test("openLmdb() refuses a store that is open, and takes it over after its process has ended", async () => {
  const at = join(folder, "locked");
  const { store } = openLmdb(at);
  store.transact((t) => t.put(bytes(1), bytes(1)));
  assert.throws(
    () => openLmdb(at, { schemaVersion: 5 }),
    (error) =>
      isRockpoolError(error, "UNAVAILABLE") && /metadata folder .* is open in/.test(error.message),
  );
  assert.equal(store.get(bytes(1))?.length, 1);
  await store.close();
  writeFileSync(join(at, "store.lock"), `${process.pid} 1`);
  const taken: number[] = [];
  const again = openLmdb(at, { onLockTakenOver: (pid) => taken.push(pid) });
  assert.deepEqual(taken, [process.pid]);
  assert.equal(again.store.get(bytes(1))?.length, 1);
  await again.store.close();
});
