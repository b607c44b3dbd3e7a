/**
 * Calls and rounds as text.
 * @module
 */
import { ABSENT, DIRECTORY } from "./content.ts";
import { type Call, type History, type Snapshot, storedAt } from "./history.ts";

export function describeCall(call: Call): string {
  const { actor, kind, startMs, endMs, outcome, error, seen, storeBefore, storeAfter, ...rest } =
    call;
  const words = Object.entries(rest)
    .filter(([, value]) => value)
    .map(([key, value]) =>
      value === true ? key : typeof value === "string" ? value : `${key}=${value}`,
    );
  const span = `${startMs.toFixed(0)}-${endMs.toFixed(0)}`;
  const stored = `${storedAt(storeBefore, call.path)} > ${storedAt(storeAfter, call.path)}`;
  return `${span} ${actor} ${kind} ${words.join(" ")}: ${outcome} ${error ?? seen ?? ""} (store: ${stored})`;
}

function describeFiles({ namespace, store }: Snapshot): string[] {
  return [...new Set([...namespace.keys(), ...store.keys()])].map((path) => {
    const { content = ABSENT, persistence = "", node } = namespace.get(path) ?? {};
    if (content === DIRECTORY) return `${path}/`;
    const stored = storedAt(store, path);
    const isLinked = [...namespace.values()].filter((other) => other.node === node).length > 1;
    const state =
      stored === content && persistence === "PERSISTED" ? "" : `(${persistence}, store: ${stored})`;
    return `${path}=${content}${isLinked ? "(linked)" : ""}${state}`;
  });
}

export function describeRound(history: History): string {
  const [before, settled, synced] = [history.before, history.settled, history.synced].map(
    (snapshot) => describeFiles(snapshot).join(" "),
  );
  return [
    `before: ${before}`,
    ...history.calls.map(describeCall),
    ...history.lateChanges.map((change) => `late: ${describeCall(change)}`),
    `faults: ${history.faults.join()}`,
    `settled: ${settled === before ? "the same" : settled}`,
    `synced: ${synced === settled ? "the same" : synced}`,
  ].join("\n  ");
}
