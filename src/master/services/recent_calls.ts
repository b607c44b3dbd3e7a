/**
 * Keeps a call that its client has given up long ago from removing or replacing a file. An
 * operation id helps only if a repeat has reached the leader.
 * @module
 */
import { performance } from "node:perf_hooks";
import type { CallContext, Presence } from "../../network/rpc/service.ts";
import type { Call } from "../model/api.ts";

/** Well below the time after which clients give a connection up. */
const RECENT_MS = 1000;

/** By connection: when its last round trip began. What arrives after one was sent after that. */
const provedMs = new WeakMap<Presence, number>();

/**
 * Makes a round trip to the client, unless its connection has just made one.
 * @throws RockpoolError as `requireAwaited`
 */
async function requireRecent(context: CallContext): Promise<void> {
  const { presence } = context;
  const nowMs = performance.now();
  if (presence === undefined || nowMs - (provedMs.get(presence) ?? -Infinity) < RECENT_MS) return;
  await context.requireAwaited(RECENT_MS);
  provedMs.set(presence, nowMs);
}

/** The same call, for a change that is made only while its client waits. */
export async function whileAwaited(call: Call, context: CallContext): Promise<Call> {
  await requireRecent(context);
  return { ...call, givenUp: context.cancellation ?? context.signal };
}
