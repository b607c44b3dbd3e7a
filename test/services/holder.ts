/**
 * Holds an ephemeral node, is stopped by a signal, and reports what it believed when it continued.
 * @module
 */
import { nodeWorld } from "../../src/base/world/node_world.ts";
import { ZooKeeper } from "../../src/consensus/zookeeper/zookeeper.ts";

const [connect = "", timeout = ""] = process.argv.slice(2);
const sessionTimeoutMs = Number(timeout);
const keeper = new ZooKeeper({ connect, sessionTimeoutMs, world: nodeWorld() });
const mode = { isEphemeral: true, isSequential: true };
let turnMs = performance.now();
let wasStopped = false;
let aliveAfterStop = 0;

function look(): void {
  // One reading of the clock: a stop between two would go unnoticed.
  const nowMs = performance.now();
  wasStopped ||= nowMs - turnMs > sessionTimeoutMs / 2;
  turnMs = nowMs;
  if (wasStopped && keeper.state !== "expired") aliveAfterStop += 1;
  if (wasStopped && keeper.state !== "connected" && keeper.state !== "connecting") {
    process.send?.({ aliveAfterStop, expired: keeper.state === "expired" });
    return;
  }
  setImmediate(look);
}

process.send?.(await keeper.create("/ephemeral/h-", new Uint8Array(), mode));
look();
