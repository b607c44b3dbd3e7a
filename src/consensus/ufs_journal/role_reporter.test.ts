import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeWorld } from "../../master/namespace/master_fixture.ts";
import { AloneElector } from "./alone_elector.ts";
import { RoleReporter } from "./role_reporter.ts";

test("only a chosen master that reads on tells how far it is, every 10 s", () => {
  const world = new FakeWorld();
  const address = "m1:19998";
  const told: number[] = [];
  let index = 0;
  const reporter = new RoleReporter(
    {
      ...{ world, address, elector: new AloneElector(address, world.timers) },
      post(message) {
        if (message.kind === "event" && message.event.kind === "catchingUp")
          told.push(message.event.index);
      },
    },
    { lastIndex: () => index, readiness: () => "current", onTick: () => {} },
  );
  const read = (seconds: number, entriesPerSecond: number) => {
    for (let second = 0; second < seconds; second++) {
      index += entriesPerSecond;
      world.pass(1000);
    }
  };
  reporter.begin();
  read(30, 1);
  reporter.setRole("candidate", 1);
  read(21, 1);
  read(30, 0);
  reporter.setRole("leader", 2);
  read(30, 1);
  assert.deepEqual(told, [41, 51]);
});
