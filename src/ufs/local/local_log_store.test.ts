import assert from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { testLogStore } from "../log_store_contract.ts";
import { KnownDisks } from "./known_disks.ts";
import { LocalLogStore } from "./local_log_store.ts";

const home = mkdtempSync(join(tmpdir(), "rockpool-log-"));
after(() => rmSync(home, { recursive: true, force: true }));

testLogStore("local", async (folder) => new LocalLogStore(join(home, folder)));

test("a log whose file system is unmounted neither ends there nor goes on in the bare folder", async () => {
  const disk = join(home, "disk");
  const folder = join(disk, "journal");
  const state = { isMounted: true };
  const look = {
    mountPointOf: async () => (state.isMounted ? disk : "/"),
    deviceOf: async () => (state.isMounted ? 7 : 1),
  };
  const store = new LocalLogStore(folder, new KnownDisks(null, look));
  assert.equal(await store.create("log/1", Uint8Array.of(1)), "created");
  assert.deepEqual(await store.read("log/1"), Buffer.of(1));
  state.isMounted = false;
  renameSync(disk, `${disk}.away`);
  mkdirSync(folder, { recursive: true });
  const isAway = { status: "UNAVAILABLE", message: /the disk of .* is not there/ };
  await assert.rejects(store.read("log/2"), isAway);
  await assert.rejects(store.create("log/2", Uint8Array.of(2)), isAway);
  assert.deepEqual(readdirSync(folder), []);
  state.isMounted = true;
  rmSync(disk, { recursive: true });
  renameSync(`${disk}.away`, disk);
  assert.equal(await store.read("log/2"), null);
  assert.equal(await store.create("log/2", Uint8Array.of(2)), "created");
});

test("a folder that is moved away while an object is created is not made again", async () => {
  for (const movedAfter of [1, 2, 3]) {
    const folder = join(home, `moved-${movedAfter}`);
    let looksLeft = Number.POSITIVE_INFINITY;
    const look = {
      mountPointOf: async () => "/",
      async deviceOf() {
        const device = existsSync(folder) ? 1 : null;
        if (--looksLeft === 0) renameSync(folder, `${folder}.away`);
        return device;
      },
    };
    const store = new LocalLogStore(folder, new KnownDisks(null, look));
    await store.create("group/log/1", Uint8Array.of(1));
    await store.read("group/log/1");
    looksLeft = movedAfter;
    const made = await store.create("group/log/2", Uint8Array.of(2)).catch(({ status }) => status);
    const isMoved = looksLeft <= 0;
    assert.equal(made, isMoved ? "FAILED_PRECONDITION" : "created");
    assert.equal(existsSync(folder), !isMoved);
  }
});
