import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import type { Call } from "../model/api.ts";
import { at, createMasterFixture, LIST, STATUS, until } from "../namespace/master_fixture.ts";
import { DOWN_AFTER_MS } from "./circuit_breaker.ts";
import { SlowStore } from "./slow_store_fixture.ts";
import { FACTS_MAX } from "./sync/ufs_facts.ts";
import { root } from "./ufs_fixture.ts";

const now: Call = { ...root, syncIntervalMs: 0 };
const FILE = at("/d/0");

/** A master that has listed /d, whose files have grown since: too many for two entries. */
async function outdatedMaster() {
  const store = new SlowStore(["/d"]);
  const master = createMasterFixture({ ufs: store, rootUfsUri: "/" });
  const fill = (lengthBytes: number) => {
    for (let name = 0; name <= 2 * FACTS_MAX; name++) store.files.set(`/d/${name}`, lengthBytes);
  };
  const list = async (call: Call) => {
    for await (const page of master.fileSystem.listStatus(call, at("/d"), LIST)) assert.ok(page);
  };
  fill(1);
  await list(root);
  fill(2);
  return { ...master, store, list };
}

test("a store does not count as silent when the lead is lost during its listing", async () => {
  const { fileSystem, journal, world, store, list } = await outdatedMaster();
  store.after = (call) => {
    if (call !== "list /d") return;
    world.pass(2000);
    journal.weather = "lostBefore";
  };
  await assert.rejects(list(now), { status: "UNAVAILABLE" });
  journal.gain();
  assert.equal((await fileSystem.getStatus(now, FILE, STATUS)).lengthBytes, 2);
});

test("a store does not count as away when hand-overs interrupt its listings", async () => {
  const { journal, world, store, list } = await outdatedMaster();
  journal.propose = () => Promise.reject(new RockpoolError("UNAVAILABLE", "It hands over"));
  // The store is asked for nothing else, since any answer ends its absence.
  store.after = (call) => (call === "list /d" ? world.pass(DOWN_AFTER_MS) : undefined);
  await assert.rejects(list(now), { status: "UNAVAILABLE", message: "It hands over" });
});

test("an overloaded journal does not count as a store that refuses a rename", async () => {
  const { fileSystem, journal, world, store, events } = await outdatedMaster();
  const { readBarrier, propose } = journal;
  journal.propose = async (payload) => {
    journal.propose = propose;
    world.pass(1000); // a slow commit is no proof of the lead
    journal.readBarrier = () => Promise.reject(new RockpoolError("RESOURCE_EXHAUSTED", "Busy"));
    return journal.propose(payload);
  };
  const renamed = fileSystem.rename(root, FILE, at("/d/new"), { isOverwrite: false });
  const kinds = () => events.map(({ kind }) => kind).filter((kind) => kind.startsWith("intent"));
  await until(() => kinds().length > 0);
  assert.deepEqual(kinds(), ["intentDelayed"]);
  journal.readBarrier = readBarrier;
  // The second attempt looks whether the file has its new name.
  Object.assign(store, { open: () => Promise.reject(new RockpoolError("NOT_FOUND", "None")) });
  world.pass(1000);
  await renamed;
  assert.ok(store.files.has("/d/new"));
});
