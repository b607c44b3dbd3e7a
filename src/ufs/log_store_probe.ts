/**
 * Tests whether a store keeps the guarantees of `LogStore`, before a journal relies on them.
 * @module
 */
import { randomBytes } from "node:crypto";
import { RockpoolError } from "../base/common/errors.ts";
import type { LogStore } from "./log_store.ts";

const RACES = 5;
const RACERS = 4;

/**
 * @param folder an unused folder; the objects made in it are removed
 * @throws RockpoolError FAILED_PRECONDITION when it does not, with the reason
 */
export async function probeLogStore(
  store: Omit<LogStore, "probe">,
  folder = probeFolder(),
): Promise<void> {
  const names = Array.from({ length: RACES }, (_, at) => `${folder}/${at}`);
  try {
    // All at once: some stores let each loser of a race wait for a second.
    await allEnded(names.map((name) => race(store, name)));
    const listed = await store.list(folder);
    if (listed.length !== RACES) throw refused(store, "a listing lacks objects that are there");
  } finally {
    for (const name of names) await store.remove(name).catch(() => {}); // the probe's own error is the one to report
  }
}

async function race(store: Omit<LogStore, "probe">, name: string): Promise<void> {
  const bytesOf = (racer: number) => new TextEncoder().encode(`${name} ${racer}`);
  const outcomes = await allEnded(
    Array.from({ length: RACERS }, (_, racer) => store.create(name, bytesOf(racer))),
  );
  const winners = outcomes.flatMap((outcome, racer) => (outcome === "created" ? [racer] : []));
  const [winner] = winners;
  if (winner === undefined || winners.length > 1)
    throw refused(
      store,
      `of ${RACERS} that created an object at the same time ${winners.length} were told that they did`,
    );
  const seen = await store.read(name);
  if (seen === null) throw refused(store, "an object that was just created is not there");
  if (Buffer.compare(seen, bytesOf(winner)) !== 0)
    throw refused(store, "an object that existed was replaced");
  if ((await store.create(name, bytesOf(RACERS))) !== "exists")
    throw refused(store, "an object that existed could be created again");
}

/** Fails only when all calls have ended, so that none makes an object after the cleanup. */
async function allEnded<T>(calls: readonly Promise<T>[]): Promise<readonly T[]> {
  await Promise.allSettled(calls);
  return Promise.all(calls);
}

export function probeFolder(): string {
  return `probe-${randomBytes(8).toString("hex")}`;
}

function refused({ uri }: { readonly uri: string }, what: string): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `${uri} cannot hold a journal that masters share: ${what}`,
    "Use a store with exclusive creates (S3 with conditional writes, HDFS, NFS, GlusterFS), or the embedded journal (alluxio.master.journal.type=EMBEDDED)",
  );
}
