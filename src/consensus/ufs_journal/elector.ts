/**
 * Chooses the leader among masters that share a journal. It may be wrong: if two masters believe
 * they are chosen, their appends collide in the log (ufs_log.ts), and only one succeeds. The
 * elector determines how soon a new leader is chosen, and whether reads may be answered without
 * asking the store.
 * @module
 */

/**
 * `current`: it could serve at once. `behind`: it has yet to read or apply entries. `starting`: the
 * same in its first seconds, when that is normal. `cutOff`: its attempts to catch up fail.
 * `readOnly`: it has caught up, but the store refused its last takeover, a short while ago.
 */
export const READINESSES = ["current", "starting", "behind", "cutOff", "readOnly"] as const;
export type Readiness = (typeof READINESSES)[number];

export type Candidate = {
  /** host:port of the master's RPC port, as clients get it. */
  readonly address: string;
  readonly isSelf: boolean;
  /** True for the chosen master. It may not serve yet. */
  readonly isChosen: boolean;
  /** Null when it has published none, such as after it was refused access. */
  readonly readiness: Readiness | null;
};

export type ElectorListener = {
  /** This master was chosen. Called once per leadership. */
  readonly onChosen: () => void;
  /**
   * This master is no longer chosen: its session ended, or it resigned. It stands again by itself.
   */
  readonly onDeposed: (reason: string) => void;
  /** The candidates, their readiness, the chosen one, or the lost masters have changed. */
  readonly onCandidates: () => void;
};

export interface Elector {
  /**
   * Stands for election from now on.
   * @throws RockpoolError UNAVAILABLE when no server answers within the connection timeout; it
   * names their addresses
   */
  start(listener: ElectorListener): Promise<void>;
  /**
   * Whether this master was still the chosen one at some time after the call. It relies on no
   * clock, since a paused machine's clocks stand still. False in doubt; never rejects.
   */
  confirm(): Promise<boolean>;
  /** Tells clients that the chosen master now serves. */
  announce(): Promise<void>;
  /** Lets another candidate be chosen, if there is one, and stands again after it. */
  resign(): Promise<void>;
  /** In the order in which they are chosen. */
  candidates(): readonly Candidate[];
  /** Tells the other masters how soon this one could serve. Cheap while it does not change. */
  publish(readiness: Readiness): void;
  /** Addresses of masters that stood for election, and have gone without closing. */
  lost(): readonly string[];
  /** Takes a master off the list of lost ones. */
  forget(address: string): Promise<void>;
  /** Stops standing for election. Another master can be chosen at once. */
  close(): Promise<void>;
}
