/**
 * Compares the links of two other workers, for the leader.
 *
 * It fetches replies of growing lengths from the reference, one after the other, and then the same
 * ones from the suspect. So lost packets count, as they do for small files, and a probe takes
 * about as long on any network.
 * @module
 */
import { ignoring, isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { World } from "../../base/world/ports.ts";
import { orTimeout } from "../../base/world/waiting.ts";
import {
  type CompareLinksRequest,
  WorkerPeers,
} from "../../network/proto/gen/rockpool_internal.ts";
import { type Method, unary } from "../../network/rpc/service.ts";
import type { BlockAddress } from "../api/worker_api.ts";
import type { Peers } from "../peers/peers.ts";

const FIRST_BYTES = 4096;
const GROWTH = 1.4;
const REPLY_BYTES_MAX = 1024 * 1024;
const REPLIES = { min: 12, max: 64 };
const REFERENCE_MS = 60;
const REFERENCE_TIMEOUT_MS = 1000;
const CONNECT_MS = 300;

export type LinkProbeDeps = Pick<World, "clock" | "timers"> & {
  readonly peers: Pick<Peers, "probe">;
};

const lengthAt = (index: number) =>
  Math.min(REPLY_BYTES_MAX, Math.round(FIRST_BYTES * GROWTH ** index));

export function linkProbeMethods(deps: LinkProbeDeps): Method[] {
  const { Probe, CompareLinks } = WorkerPeers.methods;
  return [
    unary(Probe, ({ length = 0 }) => ({
      filler: new Uint8Array(Math.max(0, Math.min(length, REPLY_BYTES_MAX))),
    })),
    unary(CompareLinks, (request) => compareLinks(deps, request)),
  ];
}

async function compareLinks(deps: LinkProbeDeps, request: CompareLinksRequest) {
  const { suspect, reference, factor = 1, limitMinMs = 0, referenceMaxMs = 0 } = request;
  if (suspect === undefined || reference === undefined)
    throw new RockpoolError("INVALID_ARGUMENT", "The request must name two workers");
  const connect = (peer: BlockAddress) => deps.peers.probe(peer, 0, REFERENCE_TIMEOUT_MS);
  const connecting = connect(suspect).catch(ignoring());
  await connect(reference);
  const isEnough = (count: number, tookMs: number) =>
    tookMs > referenceMaxMs || count >= (tookMs < REFERENCE_MS ? REPLIES.max : REPLIES.min);
  const usual = await transfer(deps, reference, referenceMaxMs + REFERENCE_TIMEOUT_MS, isEnough);
  const referenceBytesPerSecond = (1000 * usual.bytes) / Math.max(1, usual.tookMs);
  await orTimeout(connecting, CONNECT_MS, { timers: deps.timers });
  try {
    const limitMs = Math.max(limitMinMs, factor * usual.tookMs);
    await transfer(deps, suspect, limitMs, (count) => count === usual.count);
    return { isSlow: false, referenceBytesPerSecond };
  } catch (error) {
    if (!isRockpoolError(error, "DEADLINE_EXCEEDED")) throw error;
    return { isSlow: true, referenceBytesPerSecond };
  }
}

/** @throws RockpoolError DEADLINE_EXCEEDED after `limitMs` */
async function transfer(
  { peers, clock, timers }: LinkProbeDeps,
  peer: BlockAddress,
  limitMs: number,
  isEnough: (count: number, tookMs: number) => boolean,
) {
  const begunMs = clock.monotonicMs();
  let [count, bytes, tookMs] = [0, 0, 0];
  for (; !isEnough(count, tookMs); count++) {
    const ask = () => peers.probe(peer, lengthAt(count), Math.ceil(limitMs));
    if (tookMs >= limitMs || (await orTimeout(ask(), limitMs - tookMs, { timers })) === null)
      throw new RockpoolError("DEADLINE_EXCEEDED", `The probe of ${peer.host} takes too long`);
    bytes += lengthAt(count);
    tookMs = clock.monotonicMs() - begunMs;
  }
  return { count, bytes, tookMs };
}
