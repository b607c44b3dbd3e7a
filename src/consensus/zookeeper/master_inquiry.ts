/**
 * Finds the masters' addresses in ZooKeeper for clients and workers: once, or continuously.
 * @module
 */

import { jittered } from "../../base/common/backoff.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import type { World } from "../../base/world/ports.ts";
import { Latch, Pauses, sleep } from "../../base/world/waiting.ts";
import { type MasterPaths, type MastersFound, readMasters } from "./masters.ts";
import { isZooKeeperError } from "./protocol.ts";
import { ZooKeeper } from "./zookeeper.ts";

export type InquiryOptions = MasterPaths & {
  /** "host1:2181,host2:2181/chroot" */
  readonly connect: string;
  /** Time limit for an answer of ZooKeeper. */
  readonly timeoutMs: number;
  /** Number of tries, one second apart, while no master is registered. */
  readonly tries: number;
  readonly world: World;
};

const TRY_PAUSE_MS = 1000;
/**
 * Timeout of the watching session: long enough to survive a failed server, and short enough to
 * notice a stopped one.
 */
const WATCH_SESSION_MS = 15_000;
const PAUSE_MIN_MS = 100;
const PAUSE_MAX_MS = 10_000;

/**
 * Asks once, in a session of its own.
 * @throws RockpoolError UNAVAILABLE when ZooKeeper does not answer or knows no master
 */
export async function inquireMasters(options: InquiryOptions): Promise<MastersFound> {
  const { connect, timeoutMs, tries, world, electionPath } = options;
  const keeper = new ZooKeeper({ connect, sessionTimeoutMs: timeoutMs, world });
  try {
    for (let tried = 1; ; tried++) {
      const found = await readMasters(keeper, options);
      if (found.masters.length > 0) return found;
      if (tried >= tries)
        throw new RockpoolError(
          "UNAVAILABLE",
          `No master stands in ZooKeeper (${connect}) below ${electionPath}`,
          "Start the masters with the same alluxio.zookeeper.address and alluxio.zookeeper.election.path",
        );
      await sleep(TRY_PAUSE_MS, world);
    }
  } catch (error) {
    if (!isZooKeeperError(error, "CONNECTIONLOSS", "SESSIONEXPIRED")) throw error;
    throw new RockpoolError(
      "UNAVAILABLE",
      `ZooKeeper (${connect}) does not say where the masters are: ${error.message}`,
      "Check alluxio.zookeeper.address, and that a majority of its servers runs",
      { cause: error },
    );
  } finally {
    void keeper.close();
  }
}

/**
 * Reports the masters at first, and again after every change. Opens new sessions as necessary until
 * it is closed.
 */
export class MasterAddressWatch {
  readonly #options: Omit<InquiryOptions, "tries" | "timeoutMs">;
  readonly #onMasters: (masters: readonly string[]) => void;
  #keeper: ZooKeeper | null = null;
  #news = new Latch();
  readonly #pauses: Pauses;
  #isClosed = false;
  readonly #run: Promise<void>;
  /** Why there is no current answer; "" when all is well. */
  #trouble = "not asked yet";

  constructor(
    options: Omit<InquiryOptions, "tries" | "timeoutMs">,
    onMasters: (masters: readonly string[]) => void,
  ) {
    this.#options = options;
    this.#onMasters = onMasters;
    this.#pauses = new Pauses(options.world.timers);
    this.#run = this.#stay();
  }

  get trouble(): string {
    return this.#trouble;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#keeper?.close();
    this.#news.open();
    this.#pauses.end();
    await this.#run;
  }

  async #stay(): Promise<void> {
    let pauseMs = PAUSE_MIN_MS;
    while (!this.#isClosed) {
      const { connect, world } = this.#options;
      const news = new Latch();
      this.#news = news;
      const keeper = new ZooKeeper({
        connect,
        sessionTimeoutMs: WATCH_SESSION_MS,
        world,
        onState: news.open,
      });
      this.#keeper = keeper;
      while (!this.#isClosed && (keeper.state === "connected" || keeper.state === "connecting"))
        try {
          news.close();
          const { masters } = await readMasters(keeper, this.#options, news.open);
          this.#trouble = "";
          pauseMs = PAUSE_MIN_MS;
          this.#onMasters(masters);
          await news.wait();
        } catch (error) {
          if (!(error instanceof RockpoolError)) throw error;
          this.#trouble = error.message;
          pauseMs = await this.#rest(pauseMs);
        }
      await keeper.close();
      if (!this.#isClosed) pauseMs = await this.#rest(pauseMs);
    }
  }

  /** Pauses. @returns the next pause */
  async #rest(pauseMs: number): Promise<number> {
    await this.#pauses.wait(jittered(pauseMs, this.#options.world.random.uint32()));
    return Math.min(2 * pauseMs, PAUSE_MAX_MS);
  }
}
