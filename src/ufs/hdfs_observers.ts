/**
 * Tells which name nodes are observers.
 *
 * An observer refuses changes as a standby does, but answers reads of WebHDFS from a copy that
 * lags. A file that it does not know yet would count as gone, and its rename or removal as done.
 * @module
 */

/** The bean whose `State` is "active", "standby" or "observer". */
export const STATE_BEAN = "Hadoop:service=NameNode,name=NameNodeStatus";

type Verdict = { readonly isObserver: Promise<boolean>; untilMs: number };

export class HdfsObservers {
  readonly #askState: (nameNode: string) => Promise<unknown>;
  readonly #keptMs: number;
  readonly #verdicts = new Map<string, Verdict>();

  /** @param keptMs how long an answer counts */
  constructor(askState: (nameNode: string) => Promise<unknown>, keptMs: number) {
    this.#askState = askState;
    this.#keptMs = keptMs;
  }

  /** False also for a server that does not tell its state, as a gateway. */
  has(nameNode: string): Promise<boolean> {
    const known = this.#verdicts.get(nameNode);
    if (known !== undefined && performance.now() < known.untilMs) return known.isObserver;
    const asked = this.#askState(nameNode).finally(() => {
      verdict.untilMs = performance.now() + this.#keptMs;
    });
    const isObserver = asked.then((state) => state === "observer");
    const verdict: Verdict = { isObserver, untilMs: Infinity };
    this.#verdicts.set(nameNode, verdict);
    return isObserver;
  }

  /** Called when a name node has not done a call: it may be changing its role. */
  forget(nameNode: string): void {
    this.#verdicts.delete(nameNode);
  }
}
