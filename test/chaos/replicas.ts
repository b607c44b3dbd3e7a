/**
 * Checks that all masters hold the same state, by comparing their stores row by row at the same
 * applied index.
 *
 * The idle masters are stopped and killed, and copies of their stores are compared. The masters
 * themselves are not asked, so they cannot hide an error.
 * @module
 */
import { createHash } from "node:crypto";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { open } from "lmdb";
import { writeTrial } from "../../src/base/kv/lmdb_mark.ts";
import { positionRow } from "../../src/master/model/inode.ts";
import { type ChaosCluster, CRASH, until } from "./chaos_cluster.ts";

/**
 * Name of the store's file. Other files may be beside it: damaged stores, and those of other
 * builds.
 */
const STORE = "store.mdb";
const SHOWN_MAX = 5;
/** The store ends each value with its checksum. */
const CHECKSUM_BYTES = 4;
/** Keys of the rows that hold the position in the log. */
const POSITION = "\xf0";
const INDEX_PROGRESS = "\xf4";

/** Rows of a store, with their bytes as text. */
type Rows = ReadonlyMap<string, string>;

async function rowsOf(folder: string): Promise<Rows> {
  const database = open<Uint8Array, Buffer>({
    path: join(folder, STORE),
    encoding: "binary",
    keyEncoding: "binary",
    readOnly: true,
  });
  const rows = new Map<string, string>();
  for (const { key, value } of database.getRange({}))
    rows.set(Buffer.from(key).toString("latin1"), Buffer.from(value).toString("latin1"));
  await database.close();
  return rows;
}

function digestOf(rows: Rows): string {
  const hash = createHash("sha256");
  for (const pair of rows) hash.update(JSON.stringify(pair));
  return hash.digest("hex").slice(0, 16);
}

function termOf(rows: Rows): number {
  const stored = Buffer.from(rows.get(POSITION) ?? "", "latin1");
  return positionRow.decode(stored.subarray(0, -CHECKSUM_BYTES)).term;
}

function* differences(one: Rows, other: Rows): Iterable<string> {
  // A leader that is elected just before the stop is ahead by its empty entry.
  const skipped = termOf(one) === termOf(other) ? [] : [POSITION, INDEX_PROGRESS];
  for (const [key, value] of one)
    if (other.get(key) !== value && !skipped.includes(key))
      yield `${JSON.stringify(key)}: ${JSON.stringify(value)} and ${JSON.stringify(other.get(key))}`;
  for (const [key, value] of other)
    if (!one.has(key)) yield `${JSON.stringify(key)}: nothing and ${JSON.stringify(value)}`;
}

/** Waits until nothing changes any more and every master has applied everything. */
async function untilQuiet(cluster: ChaosCluster): Promise<void> {
  let last = "";
  await until("all masters have applied the same entries", async () => {
    const states = await Promise.all(cluster.masterNumbers.map((n) => cluster.progress(n)));
    const first = states[0];
    const text = JSON.stringify(states);
    const isSame =
      first !== undefined &&
      first !== null &&
      states.every((state) => JSON.stringify(state) === JSON.stringify(first)) &&
      first.appliedIndex === first.lastIndex;
    const isQuiet = isSame && text === last;
    last = text;
    return isQuiet;
  });
}

/** Has each master whose store was damaged check all rows, as its next checkpoint would. */
async function checkDamagedStores(cluster: ChaosCluster): Promise<void> {
  for (const { number, name } of cluster.nodes("master")) {
    if (!cluster.isAllowed(name, CRASH)) continue;
    cluster.kill("master", number);
    await cluster.untilDown("master", number);
    writeTrial(cluster.metastoreFolder(number), "used");
    cluster.startProcess("master", number);
    await cluster.untilHealthy();
  }
}

/**
 * Ends all processes of the cluster, and compares their stores.
 * @returns the differences, one per line
 */
export async function compareReplicas(
  cluster: ChaosCluster,
  say: (line: string) => void,
): Promise<string[]> {
  await checkDamagedStores(cluster);
  // This also waits until workers have persisted their files.
  await untilQuiet(cluster);
  for (const { number } of cluster.nodes("worker")) cluster.kill("worker", number);
  await untilQuiet(cluster);
  for (const number of cluster.masterNumbers) cluster.freeze("master", number);
  for (const number of cluster.masterNumbers) cluster.kill("master", number);
  for (const number of cluster.masterNumbers) await cluster.untilDown("master", number);
  const wrong: string[] = [];
  const stores: { readonly number: number; readonly rows: Rows }[] = [];
  for (const number of cluster.masterNumbers) {
    const folder = join(cluster.dir, "replicas", String(number));
    cpSync(cluster.metastoreFolder(number), folder, { recursive: true });
    stores.push({ number, rows: await rowsOf(folder) });
  }
  rmSync(join(cluster.dir, "replicas"), { recursive: true, force: true });
  const [first, ...others] = stores;
  say(`replicas: ${stores.map(({ rows }) => `${digestOf(rows)} (${rows.size} rows)`).join(", ")}`);
  for (const { number, rows } of others) {
    if (first === undefined) break;
    const lines = [...differences(first.rows, rows)];
    if (lines.length === 0) continue;
    wrong.push(
      `The states of masters ${first.number} and ${number} differ in ${lines.length} rows:\n  ${lines
        .slice(0, SHOWN_MAX)
        .map((line) => line.slice(0, 400))
        .join("\n  ")}`,
    );
  }
  return wrong;
}
