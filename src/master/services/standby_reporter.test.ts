import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startMaster, stopMasters } from "../../../test/fakes/masters.ts";
import { FakeTime } from "../../base/world/time_fixture.ts";
import { ConfigurationAdmin } from "../../network/proto/gen/rockpool_internal.ts";
import { until } from "../namespace/master_fixture.ts";
import { StandbyReporter } from "./standby_reporter.ts";

after(stopMasters);

test("a change while a report is on its way is reported with the next heartbeat", async () => {
  const { channel, port } = await startMaster();
  const time = new FakeTime();
  const leader = { host: "127.0.0.1", port };
  let value = "1min";
  const reporter: StandbyReporter = new StandbyReporter({
    masters: [leader, leader],
    auth: { kind: "simple", user: "alice" },
    address: { host: "m2", port: 19998 },
    configuration: {
      entries() {
        if (value === "1min")
          queueMicrotask(() => {
            value = "2min";
            reporter.changed();
          });
        return [{ name: "alluxio.master.worker.timeout", source: "RUNTIME", value }];
      },
    },
    startedMs: 0,
    version: "2.9.4",
    intervalMs: () => 100,
    isServing: () => false,
    timers: time,
  });
  after(() => reporter.close());
  const reportedByNextBeat = async (afterMs: number) => {
    await time.pass(afterMs);
    await until(() => time.timerCount === 1);
    const { nodes } = await channel.unary(ConfigurationAdmin.methods.GetNodeConfigurations, {});
    return nodes.find(({ address }) => address === "m2:19998")?.properties[0]?.value;
  };
  reporter.start();
  assert.equal(await reportedByNextBeat(0), "1min");
  assert.equal(await reportedByNextBeat(100), "2min");
});
