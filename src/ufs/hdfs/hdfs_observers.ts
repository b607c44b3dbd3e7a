/**
 * Tells which name nodes are observers.
 *
 * An observer refuses changes as a standby does, but answers reads of WebHDFS from a copy that
 * lags. A file that it does not know yet would count as gone, and its rename or removal as done.
 * @module
 */
import { orTimeout } from "../../base/world/waiting.ts";

/** The bean whose `State` is "active", "standby" or "observer". */
export const STATE_BEAN = "Hadoop:service=NameNode,name=NameNodeStatus";

/** Gives no text, or rejects, when the server does not tell its state. */
type AskState = (nameNode: string) => Promise<unknown>;
type Verdict = { readonly isObserver: Promise<boolean>; untilMs: number };

/** How long reads wait for the state of a name node that left its last question unanswered. */
const RETRY_WAIT_MS = 1000;

export class HdfsObservers {
  readonly #nameNodes: readonly string[];
  readonly #askState: AskState;
  readonly #keptMs: number;
  readonly #verdicts = new Map<string, Verdict>();
  /** The state that each name node told last. */
  readonly #told = new Map<string, string>();
  /** Name nodes that left their last question unanswered. */
  readonly #silent = new Set<string>();
  /** Silent name nodes that are being asked again. */
  readonly #retries = new Map<string, Promise<string | null>>();
  #wereAllAsked = false;

  /** @param keptMs how long an answer counts */
  constructor(nameNodes: readonly string[], askState: AskState, keptMs: number) {
    this.#nameNodes = nameNodes;
    this.#askState = askState;
    this.#keptMs = keptMs;
  }

  /** True also for a standby: it may have been an observer when it answered. Never rejects. */
  async has(nameNode: string): Promise<boolean> {
    const { isObserver } = this.#verdictOn(nameNode);
    // Gateways never tell a state, and may be slow to refuse: no call waits for them again.
    return this.#wereAllAsked && this.#told.size === 0 ? false : isObserver;
  }

  /** Called when a name node has not done a call: it may be changing its role. */
  forget(nameNode: string): void {
    this.#verdicts.delete(nameNode);
  }

  #verdictOn(nameNode: string): Verdict {
    const known = this.#verdicts.get(nameNode);
    if (known !== undefined && performance.now() < known.untilMs) return known;
    const isObserver = this.#judge(nameNode).finally(() => {
      verdict.untilMs = performance.now() + this.#keptMs;
    });
    const verdict: Verdict = { isObserver, untilMs: Infinity };
    this.#verdicts.set(nameNode, verdict);
    return verdict;
  }

  async #judge(nameNode: string): Promise<boolean> {
    const isSilent = this.#silent.has(nameNode);
    const state = await (isSilent ? this.#retry(nameNode) : this.#stateOf(nameNode));
    if (state !== null) return state === "observer" || state === "standby";
    const others = this.#nameNodes.filter((other) => other !== nameNode);
    const states = await Promise.all(others.map((other) => this.#stateOf(other)));
    this.#wereAllAsked = true;
    return states.includes("active") || this.#told.get(nameNode) === "observer";
  }

  /** One question at a time. Null when its answer is late: the page may hang again. */
  #retry(nameNode: string): Promise<string | null> {
    const ask = () => this.#stateOf(nameNode).finally(() => this.#retries.delete(nameNode));
    const asked = this.#retries.get(nameNode) ?? orTimeout(ask(), RETRY_WAIT_MS);
    this.#retries.set(nameNode, asked);
    return asked;
  }

  async #stateOf(nameNode: string): Promise<string | null> {
    // A login may fail while the token that calls use is still good.
    const state = await this.#askState(nameNode).catch(() => null);
    if (typeof state !== "string") {
      this.#silent.add(nameNode);
      return null;
    }
    this.#silent.delete(nameNode);
    this.#told.set(nameNode, state);
    return state;
  }
}
