/**
 * Searches for an order of the model's steps that explains all answers of a round and its final
 * state. A call's steps lie between its start and its end, or anywhere after its start if its
 * outcome is unknown.
 * @module
 */
import { ABSENT } from "./content.ts";
import { contentAt, type Finding, type History, PATHS, type Snapshot } from "./history.ts";
import { aftermathOf, stepsOf } from "./model.ts";
import { type State, stateOf } from "./state.ts";

const ATTRIBUTES = ["bits", "label", "hasMetadata"] as const;

function differences(state: State, snapshot: Snapshot): Finding[] {
  return PATHS.flatMap((path) => {
    const [file, entry] = [state[path], snapshot.namespace.get(path)];
    const [expected, content] = [file?.content ?? ABSENT, contentAt(snapshot, path)];
    if (content !== expected) return [{ path, content, message: `should be "${expected}"` }];
    return ATTRIBUTES.filter(
      (name) => file?.[name] !== undefined && file[name] !== entry?.[name],
    ).map((name) => ({
      path,
      content,
      message: `has ${name} ${entry?.[name]}, not ${file?.[name]}`,
    }));
  });
}

/** @returns nothing if there is an order; else the obstacle of the order that gets furthest */
export function linearizable(history: History): Finding[] {
  const programs = [...history.calls, ...(history.implied ?? [])].map((call) => ({
    call,
    steps: stepsOf(history, call),
    aftermath: aftermathOf(history, call),
  }));
  const visited = new Set<string>();
  let closest: Finding[] | undefined;
  let obstacle: Finding[] = [];
  let reachedMs = -1;

  function search(state: State, progress: readonly number[]): boolean {
    const key = JSON.stringify([progress, state]);
    if (visited.has(key)) return false;
    visited.add(key);
    const [due] = programs
      .filter(({ call, steps }, at) => call.outcome !== "unknown" && progress[at] !== steps.length)
      .map(({ call }) => call)
      .sort((a, b) => a.endMs - b.endMs);
    if (due === undefined) {
      const found = differences(state, history.synced);
      if (found.length === 0) return true;
      if (found.length < (closest?.length ?? Infinity)) closest = found;
    } else if (due.endMs > reachedMs) {
      reachedMs = due.endMs;
      const message = `does not fit the ${due.outcome} ${due.kind} of ${due.actor}`;
      obstacle = [{ path: due.path, content: state[due.path]?.content ?? ABSENT, message }];
    }
    return programs.some(({ call, steps, aftermath }, at) => {
      if (call.startMs > (due?.endMs ?? Infinity)) return false;
      const done = progress[at] ?? 0;
      const advanced = progress.with(at, Math.min(done + 1, steps.length));
      return (steps[done] ?? aftermath)?.(state).some((next) => search(next, advanced));
    });
  }

  return search(
    stateOf(history.before),
    programs.map(() => 0),
  )
    ? []
    : (closest ?? obstacle);
}
