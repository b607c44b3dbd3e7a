/**
 * Measures the requests, errors and latency of under stores, whatever their driver.
 *
 * A request is a call of the driver, which may retry or page by itself. One that is cancelled, or
 * refused for its arguments, says nothing about the health of the store, and is not counted. A
 * denied one may concern one object or all of them, as with revoked keys, so a probe decides.
 *
 * `StoreSentRequests` counts the HTTP requests below those calls, which a bucket bills. Calls are
 * also counted by kind for the directories with a quota, whether they succeed or not.
 * @module
 */

import { posix } from "node:path";
import { BoundedMap } from "../base/common/bounded_map.ts";
import { decorated } from "../base/common/decorated.ts";
import type { StoreCost } from "../base/common/directory_costs.ts";
import {
  isRockpoolError,
  messageOf,
  RockpoolError,
  type StatusName,
} from "../base/common/errors.ts";
import type { StagingWriter } from "../base/common/staging.ts";
import type { Clock } from "../base/world/ports.ts";
import { MetricType } from "../network/proto/gen/common.ts";
import { isFinal } from "./store_error.ts";
import { TreeCosts } from "./tree_costs.ts";
import { type MountedUfs, pathWithinStore } from "./ufs_uri.ts";
import type {
  Headers,
  Objects,
  Paging,
  UfsReader,
  UfsTree,
  UfsWriter,
  UnderFileSystem,
} from "./under_file_system.ts";

/** A look-up or read without an answer counts as one error for each such period. */
export const STALL_MS = 10_000;
const PROBE_EVERY_MS = 10_000;
const STORES_MAX = 1024;
/** The usual page of a listing. */
const PAGE_ENTRIES = 1000;
const REASON_CHARS_MAX = 300;
/** Drivers of buckets may answer for the root itself without a request. */
const PROBED_NAME = ".rockpool-probe";
const OF_THE_CALLER: readonly StatusName[] = ["ABORTED", "CANCELLED", "OUT_OF_RANGE"];

type Measure = {
  /** False for a call that continues a stream. It may end in a buffer, so only failures count. */
  readonly isRequest: boolean;
  /** False where the duration depends on the amount of data, or on the caller. */
  readonly isTimed: boolean;
};
const LOOKUP: Measure = { isRequest: true, isTimed: true };
const BULK: Measure = { isRequest: true, isTimed: false };
const NEXT_READ: Measure = { isRequest: false, isTimed: true };
const WRITE: Measure = { isRequest: false, isTimed: false };

/** Each takes its path first. */
const BULK_METHODS = {
  createDirectory: "changes",
  rename: "changes",
  remove: "changes",
  removeKnown: "changes",
  findUnknown: "listings",
} as const satisfies Partial<Record<keyof UnderFileSystem, StoreCost>>;

type Charge = (path: string, cost: StoreCost, amount?: number) => void;

function isStoreFailure(error: unknown): boolean {
  return !isFinal(error) && !OF_THE_CALLER.some((status) => isRockpoolError(error, status));
}

class StoreMeter {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #counts = {
    StoreRequests: 0,
    StoreErrors: 0,
    StoreTimedRequests: 0,
    StoreTimedMs: 0,
    StoreListedPages: 0,
  };
  /** The reason why the latest request failed; empty when it got an answer. */
  #failure = "";
  readonly #pending = new Set<{ readonly begunMs: number; stallsMs: number }>();

  /** Asks the store with the options that it was last opened with. */
  probe: (() => Promise<void>) | null = null;
  #probeDueMs = 0;

  readonly charge: Charge;

  constructor(clock: Pick<Clock, "monotonicMs">, charge: Charge) {
    this.#clock = clock;
    this.charge = charge;
  }

  /** Charges a call to the directory of its path, and measures it. */
  request<T>(path: string, cost: StoreCost, call: Promise<T>, measure: Measure): Promise<T> {
    this.charge(path, cost);
    return this.measure(call, measure);
  }

  /** @returns `call` itself */
  measure<T>(
    call: Promise<T>,
    { isRequest, isTimed }: Measure,
    isFailure = isStoreFailure,
  ): Promise<T> {
    const begunMs = this.#clock.monotonicMs();
    const pending = { begunMs, stallsMs: begunMs + STALL_MS };
    if (isTimed) this.#pending.add(pending);
    call.then(
      () => {
        this.#pending.delete(pending);
        if (isRequest) this.#succeed(isTimed ? this.#clock.monotonicMs() - begunMs : null);
      },
      (error: unknown) => {
        this.#pending.delete(pending);
        if (isFailure(error)) this.#fail(messageOf(error));
        else if (isRockpoolError(error, "PERMISSION_DENIED")) this.#probeIfDue();
      },
    );
    return call;
  }

  async measureListing<T>(
    path: string,
    call: Promise<T>,
    entryCountOf: (result: T) => number,
  ): Promise<T> {
    const result = await this.request(path, "listings", call, BULK);
    const pageCount = Math.max(1, Math.ceil(entryCountOf(result) / PAGE_ENTRIES));
    this.#counts.StoreListedPages += pageCount;
    this.charge(path, "listings", pageCount - 1);
    return result;
  }

  read() {
    const nowMs = this.#clock.monotonicMs();
    for (const call of this.#pending) {
      if (nowMs < call.stallsMs) continue;
      call.stallsMs = nowMs + STALL_MS;
      this.#fail(`No answer for ${Math.round((nowMs - call.begunMs) / 1000)} s`);
    }
    return { counts: this.#counts, failure: this.#failure };
  }

  #probeIfDue(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < this.#probeDueMs) return;
    this.#probeDueMs = nowMs + PROBE_EVERY_MS;
    void this.probe?.();
  }

  #succeed(tookMs: number | null): void {
    this.#counts.StoreRequests++;
    this.#failure = "";
    if (tookMs === null) return;
    this.#counts.StoreTimedRequests++;
    this.#counts.StoreTimedMs += tookMs;
  }

  #fail(reason: string): void {
    this.#counts.StoreRequests++;
    this.#counts.StoreErrors++;
    this.#failure = reason.replaceAll(PROBED_NAME, "").slice(0, REASON_CHARS_MAX);
  }
}

function meteredReader(path: string, reader: UfsReader, meter: StoreMeter): UfsReader {
  let nextBytes = -1;
  return decorated(reader, {
    async read(into, positionBytes, ...rest) {
      const measure = positionBytes === nextBytes ? NEXT_READ : LOOKUP;
      nextBytes = positionBytes + into.length;
      if (measure === LOOKUP) meter.charge(path, "reads");
      const bytes = await meter.measure(reader.read(into, positionBytes, ...rest), measure);
      meter.charge(path, "storeBytes", bytes);
      return bytes;
    },
  });
}

function meteredWriter(writer: UfsWriter, meter: StoreMeter): UfsWriter {
  return decorated(writer, {
    write: (...args) => meter.measure(writer.write(...args), WRITE),
    commit: (...args) => meter.measure(writer.commit(...args), BULK),
  });
}

function meteredStaging(writer: StagingWriter, meter: StoreMeter): StagingWriter {
  return decorated(writer, {
    write: (...args) => meter.measure(writer.write(...args), WRITE),
    finish: () => meter.measure(writer.finish(), BULK),
  });
}

function meteredPaging(paging: Paging, meter: StoreMeter): Paging {
  return {
    listInPieces(path, take) {
      let count = 0;
      const counting: typeof take = (children, ...rest) => {
        count += children.length;
        return take(children, ...rest);
      };
      return meter.measureListing(path, paging.listInPieces(path, counting), () => count);
    },
  };
}

function meteredObjects(objects: Objects, meter: StoreMeter): Objects {
  const sizeOf = (tree: UfsTree) =>
    [...tree.values()].reduce((sum, children) => sum + (children?.length ?? 0), 0);
  return decorated(objects, {
    listTree: (place) => meter.measureListing(place.top, objects.listTree(place), sizeOf),
    isListedAs: (path, pages) =>
      meter.measureListing(
        path,
        objects.isListedAs(path, pages),
        () => pages.length * PAGE_ENTRIES,
      ),
    hasKeysBelow: (path) => meter.request(path, "listings", objects.hasKeysBelow(path), LOOKUP),
    stage: (...args) => meteredStaging(objects.stage(...args), meter),
    publish: (...args) => meter.request(args[1], "writes", objects.publish(...args), BULK),
    openVersion: async (...args) =>
      meteredReader(args[0], await objects.openVersion(...args), meter),
  });
}

function meteredHeaders(headers: Headers, meter: StoreMeter): Headers {
  return decorated(headers, {
    fetch: (...args) => meter.request(args[0].path, "lookups", headers.fetch(...args), LOOKUP),
    setTags: (...args) => meter.request(args[0].path, "changes", headers.setTags(...args), BULK),
  });
}

function meteredStore(store: UnderFileSystem, meter: StoreMeter): UnderFileSystem {
  const bulk =
    (name: string, cost: StoreCost) =>
    (...args: readonly [string, ...unknown[]]) =>
      meter.request(args[0], cost, Reflect.get(store, name).apply(store, args), BULK);
  const { paging, objects, headers } = store.capabilities;
  return decorated<UnderFileSystem>(store, {
    capabilities: {
      ...store.capabilities,
      ...(paging && { paging: meteredPaging(paging, meter) }),
      ...(objects && { objects: meteredObjects(objects, meter) }),
      ...(headers && { headers: meteredHeaders(headers, meter) }),
    },
    ...Object.fromEntries(
      Object.entries(BULK_METHODS).map(([name, cost]) => [name, bulk(name, cost)]),
    ),
    list: (...args) =>
      meter.measureListing(args[0], store.list(...args), (all) => all?.length ?? 0),
    status: (...args) => meter.request(args[0], "lookups", store.status(...args), LOOKUP),
    open: async (...args) =>
      meteredReader(
        args[0],
        await meter.request(args[0], "lookups", store.open(...args), LOOKUP),
        meter,
      ),
    create: async (...args) =>
      meteredWriter(await meter.request(args[0], "writes", store.create(...args), WRITE), meter),
  });
}

/** The meters of one process, by the URI of each mount. */
export class StoreMeters {
  readonly costs = new TreeCosts();
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #open: MountedUfs;
  readonly #sentCountOf: (uri: string) => number | null;
  readonly #meters = new BoundedMap<string, StoreMeter>(STORES_MAX);
  readonly #metered = new WeakMap<UnderFileSystem, { uri: string; store: UnderFileSystem }>();

  constructor(
    clock: Pick<Clock, "monotonicMs">,
    open: MountedUfs,
    sentCountOf: (uri: string) => number | null = () => null,
  ) {
    this.#sentCountOf = sentCountOf;
    this.#clock = clock;
    this.#open = open;
  }

  readonly open: MountedUfs = (uri, properties) => {
    const plain = this.#open(uri, properties);
    const known = this.#metered.get(plain);
    if (known?.uri === uri) return known.store;
    const meter = this.#meterOf(uri);
    // Folders have no credentials that could be revoked.
    if (plain.capabilities.root === undefined) meter.probe = () => this.probe(uri, properties);
    const store = meteredStore(plain, meter);
    this.#metered.set(plain, { uri, store });
    return store;
  };

  /** Looks up one name. Any error counts against the store, also one of credentials. */
  async probe(...[uri, properties]: Parameters<MountedUfs>): Promise<void> {
    const ask = async () => {
      const store = this.#open(uri, properties);
      const root = pathWithinStore(uri);
      if (store.capabilities.root === undefined)
        return void (await store.status(posix.join(root, PROBED_NAME)));
      await store.capabilities.root.requireFolder();
      // The folder of the root mount, which has no properties, is made by the first write.
      const isThere = (await store.status(root))?.isDirectory ?? properties === null;
      if (!isThere) throw new RockpoolError("UNAVAILABLE", "Its folder is not there");
    };
    await Promise.allSettled([this.#meterOf(uri).measure(ask(), LOOKUP, () => true)]);
  }

  /** Counts since the start, as heartbeats carry them. */
  metrics() {
    const ofStores = [...this.#meters.entries()].flatMap(([uri, meter]) => {
      const { counts, failure } = meter.read();
      const StoreSentRequests = this.#sentCountOf(uri) ?? counts.StoreRequests;
      return Object.entries({ ...counts, StoreSentRequests }).map(([name, value]) => {
        const tags = new Map([["store", uri]]);
        if (name === "StoreRequests") tags.set("failure", failure);
        return { name, value, metricType: MetricType.COUNTER, tags };
      });
    });
    return [...ofStores, ...this.costs.metrics()];
  }

  #meterOf(uri: string): StoreMeter {
    const charge: Charge = (...cost) => this.costs.add(uri, ...cost);
    const meter = this.#meters.get(uri) ?? new StoreMeter(this.#clock, charge);
    this.#meters.set(uri, meter);
    return meter;
  }
}
