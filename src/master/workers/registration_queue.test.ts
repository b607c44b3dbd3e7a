import assert from "node:assert/strict";
import { test } from "node:test";
import { RegistrationQueue } from "./registration_queue.ts";

test("the oldest registration ends first, and neither a stalled nor a failed one holds up others", async () => {
  const queue = new RegistrationQueue();
  const order: string[] = [];
  const register = async (name: string) => {
    const inTurn = queue.join();
    for (let batch = 0; batch < 3; batch++) await inTurn(() => order.push(name));
  };
  queue.join();
  await Promise.all([assert.rejects(queue.join()(assert.fail)), register("a"), register("b")]);
  assert.equal(order.join(""), "aaabbb");
});
