/**
 * Sums usage by client, operation and subject (a file or directory) in bounded memory.
 *
 * Nothing is dropped when there are too many rows. The lightest clients become `OTHERS`. Light rows
 * of one client and operation merge under one of their subjects, chosen by weight, as in Unbiased
 * Space Saving (Ting, 2018). So totals are exact, and sums over groups of subjects about right. A
 * list of the heaviest files would lose a directory of many small ones altogether.
 * @module
 */
import type { Random } from "../world/ports.ts";
import { addUsage, OTHERS, readBytesOf, totalMsOf, Usage } from "./activity_report.ts";

export type UsageEntry<S> = {
  readonly client: string;
  readonly operation: string;
  readonly subject: S;
  readonly usage: Usage;
};

const BYTES_PER_OPERATION = 64 * 1024;
const MS_PER_OPERATION = 10;
/** The table grows to this multiple of its size between two compactions. */
const GROWTH = 8;

function weightOf(usage: Usage): number {
  const ofBytes = (readBytesOf(usage) + usage.writtenBytes) / BYTES_PER_OPERATION;
  return Math.max(1, usage.operations + ofBytes + totalMsOf(usage) / MS_PER_OPERATION);
}

function totalWeightOf(entries: readonly UsageEntry<unknown>[]): number {
  return entries.reduce((sum, { usage }) => sum + weightOf(usage), 0);
}

function inserted<K, V>(map: Map<K, V>, key: K, value: V): V {
  map.set(key, value);
  return value;
}

export class UsageTable<S> {
  readonly #size: number;
  readonly #random: Random;
  readonly #clients = new Map<string, Map<string, Map<S, UsageEntry<S>>>>();
  #rowCount = 0;

  /** @param size a compaction leaves at most twice as many rows, and one for each operation */
  constructor(size: number, random: Random) {
    this.#size = size;
    this.#random = random;
  }

  /** The row to add to. It is valid until the next call. */
  at(client: string, operation: string, subject: S): Usage {
    if (this.#rowCount >= GROWTH * this.#size) this.compact();
    return this.#row(client, operation, subject);
  }

  add({ client, operation, subject, usage }: UsageEntry<S>): void {
    addUsage(this.at(client, operation, subject), usage);
  }

  entries(): UsageEntry<S>[] {
    return this.#groups().flat();
  }

  /** Empties the table. @returns its compacted rows */
  drain(): UsageEntry<S>[] {
    this.compact();
    return this.#takeGroups().flat();
  }

  compact(): void {
    if (this.#rowCount <= 2 * this.#size) return;
    if (this.#groups().length > this.#size) this.#foldLightClients();
    const groups = this.#takeGroups();
    const step = totalWeightOf(groups.flat()) / this.#size;
    for (const group of groups)
      for (const { client, operation, subject, usage } of this.#merged(group, step))
        addUsage(this.#row(client, operation, subject), usage);
  }

  #foldLightClients(): void {
    const ranked = this.#takeGroups()
      .map((group) => ({ group, weight: totalWeightOf(group) }))
      .sort((one, other) => other.weight - one.weight);
    for (const [rank, { group }] of ranked.entries())
      for (const { client, operation, subject, usage } of group)
        addUsage(this.#row(rank < this.#size ? client : OTHERS, operation, subject), usage);
  }

  /** All resulting rows but the last have at least the weight `step`. */
  *#merged(group: readonly UsageEntry<S>[], step: number): Generator<UsageEntry<S>> {
    let open: UsageEntry<S> | null = null;
    let openWeight = 0;
    for (const entry of group) {
      const weight = weightOf(entry.usage);
      if (weight >= step) {
        yield entry;
        continue;
      }
      openWeight += weight;
      open = open === null ? entry : this.#either(entry, open, weight / openWeight);
      if (openWeight < step) continue;
      yield open;
      [open, openWeight] = [null, 0];
    }
    if (open !== null) yield open;
  }

  #either(one: UsageEntry<S>, other: UsageEntry<S>, chanceOfOne: number): UsageEntry<S> {
    const [kept, gone] =
      this.#random.uint32() < chanceOfOne * 2 ** 32 ? [one, other] : [other, one];
    addUsage(kept.usage, gone.usage);
    return kept;
  }

  #row(client: string, operation: string, subject: S): Usage {
    const operations =
      this.#clients.get(client) ??
      inserted(this.#clients, client, new Map<string, Map<S, UsageEntry<S>>>());
    const subjects =
      operations.get(operation) ?? inserted(operations, operation, new Map<S, UsageEntry<S>>());
    const known = subjects.get(subject);
    if (known !== undefined) return known.usage;
    this.#rowCount++;
    return inserted(subjects, subject, { client, operation, subject, usage: new Usage() }).usage;
  }

  /** The rows of each client and operation. */
  #groups(): UsageEntry<S>[][] {
    return [...this.#clients.values()].flatMap((operations) =>
      Array.from(operations.values(), (subjects) => [...subjects.values()]),
    );
  }

  #takeGroups(): UsageEntry<S>[][] {
    const groups = this.#groups();
    this.#clients.clear();
    this.#rowCount = 0;
    return groups;
  }
}
