/**
 * Runs unmodified daemons as simulated processes inside this one. The other files of this folder
 * replace Node's clocks, randomness, sockets and asynchronous file calls with scheduler events.
 *
 * Code belongs to the process whose event is running, so processes must never share a promise.
 * `Machine.call` is the only way from one to another.
 * @module
 */
import { invariant } from "../../../../src/base/common/invariant.ts";
import { SimRandom } from "../../random.ts";
import { Host, Lane, Scheduler, type SimEvent } from "../../scheduler.ts";

export class Process extends Lane {
  /** Releases sockets and files, as the kernel does when a process ends. */
  readonly onExit = new Set<() => void>();
  /** Packets from these processes arrive no earlier than the given time. */
  readonly heldUntilMs = new Map<Process, number>();
  /** Added to the latency of all its packets. */
  linkDelayMs = 0;

  constructor(host: string) {
    super(host, new Host(host));
  }

  kill(): void {
    this.isAlive = false;
    for (const release of [...this.onExit]) release();
    this.onExit.clear();
  }
}

let active: Machine | null = null;

export function machine(): Machine {
  invariant(active !== null, "a simulation is running");
  return active;
}

export class Machine {
  readonly seed: number;
  readonly scheduler = new Scheduler();
  readonly processes: Process[] = [];
  /** The process of the test itself, which no fault hits. */
  readonly harness = this.spawn("harness");
  /** Random numbers of the product. */
  readonly entropy: SimRandom;
  /** Random latencies. */
  timing: SimRandom;
  /** The time that a name lookup takes. */
  lookupMs = 0;
  /** How far the wall clocks of hosts are ahead. */
  readonly clockErrorsMs = new Map<string, number>();
  #skippedMs = 0;

  constructor(seed: number) {
    this.seed = seed;
    this.entropy = new SimRandom(seed).fork("entropy");
    this.timing = new SimRandom(seed).fork("timing");
    active = this;
  }

  get current(): Process {
    const { current } = this.scheduler;
    return current instanceof Process ? current : this.harness;
  }

  spawn(host: string): Process {
    const process = new Process(host);
    this.processes.push(process);
    return process;
  }

  after(delayMs: number, label: string, act: () => void, process = this.current): SimEvent {
    return this.scheduler.after(delayMs, process, label, act);
  }

  /** Advances all clocks at once, as if every process had been suspended. Timers then fire late. */
  skip(durationMs: number): void {
    this.scheduler.nowMs += durationMs;
    this.#skippedMs += durationMs;
  }

  /** A timer for which skipped time does not count. @returns a function that cancels it */
  watchdog(limitMs: number, act: () => void): () => void {
    let event: SimEvent;
    const wait = (delayMs: number, skippedMs = this.#skippedMs) => {
      const endMs = this.scheduler.nowMs + delayMs;
      event = this.after(delayMs, "watchdog", () =>
        this.#skippedMs === skippedMs
          ? act()
          : wait(endMs + this.#skippedMs - skippedMs - this.scheduler.nowMs),
      );
    };
    wait(limitMs);
    return () => event.cancel();
  }

  /** Runs `work` in another process. Rejects if that process is killed first. */
  call<T>(process: Process, work: () => Promise<T>): Promise<T> {
    const caller = this.current;
    return new Promise((resolve, reject) => {
      const reply = (settle: () => void) => {
        process.onExit.delete(onKilled);
        this.after(0, "return", settle, caller);
      };
      const onKilled = () => reply(() => reject(new Error(`${process.name} was killed`)));
      if (!process.isAlive) return onKilled();
      process.onExit.add(onKilled);
      const start = () =>
        work().then(
          (value) => reply(() => resolve(value)),
          (error: unknown) => reply(() => reject(error)),
        );
      this.after(0, "call", start, process);
    });
  }

  /** Runs events until `main` has ended, and then kills all processes. */
  async run(main: () => Promise<void>): Promise<void> {
    let isDone = false;
    this.call(this.harness, main).then(
      () => {
        isDone = true;
      },
      (error: Error) => this.scheduler.fail(error),
    );
    try {
      await this.scheduler.run(() => isDone);
    } finally {
      for (const process of this.processes) process.kill();
    }
    if (this.scheduler.failure !== null) throw this.scheduler.failure;
  }
}
