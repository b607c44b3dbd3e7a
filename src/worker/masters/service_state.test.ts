import assert from "node:assert/strict";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { WorkerControl } from "../../network/proto/gen/rockpool_internal.ts";
import { type FakeMaster, type Fixture, until, withWorker } from "../worker_fixture.ts";
import { STANDING_FILE } from "./service_state.ts";

const standingSeen = (master: FakeMaster) => master.heartbeats.at(-1)?.options?.isDecommissioned;
const setStanding = ({ channel }: Fixture, isDecommissioned: boolean, isKept: boolean) =>
  channel.unary(WorkerControl.methods.SetStanding, { isDecommissioned, isKept });

test("S0-61 a worker that stops tells every master that it leaves, and does not register again", () =>
  withWorker(
    async ({ masters, worker }) => {
      await until(() => masters.every(({ registrations }) => registrations === 1));
      await worker.stop();
      for (const { departures, registrations, isKnown } of masters)
        assert.deepEqual([departures, registrations, isKnown], [[77n], 1, false]);
    },
    { masterCount: 3 },
  ));

test("stop() does not wait for a master that is gone", () =>
  withWorker(
    async ({ masters, worker }) => {
      await until(() => masters.every(({ registrations }) => registrations === 1));
      const [, standby] = masters;
      await standby?.stop();
      await worker.stop();
      assert.deepEqual(masters[0]?.departures, [77n]);
      assert.deepEqual(standby?.departures, []);
    },
    { masterCount: 2 },
  ));

test("SetStanding is answered once every master knows the new state", () =>
  withWorker(
    async (fixture) => {
      const { masters } = fixture;
      await until(() => masters.every(({ registrations }) => registrations === 1));
      await setStanding(fixture, true, false);
      assert.deepEqual(masters.map(standingSeen), [true, true]);
      await setStanding(fixture, false, false);
      assert.deepEqual(masters.map(standingSeen), [false, false]);
    },
    // No regular heartbeat comes during the test.
    { masterCount: 2, heartbeatIntervalMs: 3_600_000 },
  ));

test("decommissioning survives a restart only if it is to be kept", () =>
  withWorker(async (fixture) => {
    const { master, blocksFolder } = fixture;
    const path = join(blocksFolder, STANDING_FILE);
    const restart = async () => {
      await fixture.worker.stop();
      const { length } = master.heartbeats;
      await fixture.startWorker();
      await until(() => master.heartbeats.length > length);
      return standingSeen(master);
    };
    await until(() => master.registrations === 1);
    await setStanding(fixture, true, true);
    assert.equal(existsSync(path), true);
    assert.equal(await restart(), true);
    await setStanding(fixture, false, false);
    assert.equal(existsSync(path), false);
    assert.equal(await restart(), false);
    await setStanding(fixture, true, false);
    assert.equal(existsSync(path), false);
    assert.equal(await restart(), false);
  }));

test("concurrent SetStanding calls take effect in the order in which they came", () =>
  withWorker(async (fixture) => {
    await until(() => fixture.master.registrations === 1);
    await Promise.all([true, false, true].map((wish) => setStanding(fixture, wish, true)));
    assert.equal(standingSeen(fixture.master), true);
    assert.equal(existsSync(join(fixture.blocksFolder, STANDING_FILE)), true);
  }));

test("a worker with a RAM disk stays decommissioned over a reboot, until it is enabled", () =>
  withWorker(
    async (fixture) => {
      const { master, blocksFolder, ssdFolder } = fixture;
      await until(() => master.registrations === 1);
      await setStanding(fixture, true, true);
      await fixture.worker.stop();
      rmSync(blocksFolder, { recursive: true });
      const { length } = master.heartbeats;
      await fixture.startWorker();
      await until(() => master.heartbeats.length > length);
      assert.equal(standingSeen(master), true);
      await setStanding(fixture, false, false);
      assert.equal(existsSync(join(ssdFolder, STANDING_FILE)), false);
    },
    { hasSsd: true },
  ));
