/**
 * An answer of the server for a page. It is requested when the question changes, and then
 * regularly.
 * @module
 */
import { useEffect, useState } from "preact/hooks";
import { ask } from "./api.ts";
import { store } from "./store.ts";

export type Answer<T> = {
  /**
   * Keeps the answer to the previous question until the next one arrives, so that pages do not
   * flicker.
   */
  readonly value: T | null;
  readonly error: Error | null;
  /** False while `value` is the answer to the previous question. */
  readonly isCurrent: boolean;
  readonly again: () => void;
};

export function useAnswer<T>(path: string, isLive = true, timeoutMs?: number): Answer<T> {
  const [state, setState] = useState<{ path: string; value: T | null; error: Error | null }>({
    path,
    value: null,
    error: null,
  });
  const [version, setVersion] = useState(0);
  useEffect(() => {
    const aborter = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const next = () => {
      const paceMs = store.live.status?.settings.refreshMs ?? 2000;
      if (isLive && !aborter.signal.aborted) timer = setTimeout(load, paceMs);
    };
    const load = () => {
      if (document.hidden && isLive) return next();
      ask<T>(path, aborter.signal, timeoutMs)
        .then((value) => setState({ path, value, error: null }))
        .catch((error: unknown) => {
          if (aborter.signal.aborted) return;
          const shown = error instanceof Error ? error : new Error(String(error));
          setState((before) => ({
            path,
            value: before.path === path ? before.value : null,
            error: shown,
          }));
        })
        .finally(next);
    };
    load();
    return () => {
      aborter.abort();
      clearTimeout(timer);
    };
  }, [path, isLive, timeoutMs, version]);
  return {
    value: state.value,
    error: state.path === path ? state.error : null,
    isCurrent: state.path === path,
    again: () => setVersion((before) => before + 1),
  };
}

const TYPING_PAUSE_MS = 250;

/** A text that follows the typed one after a pause, so that not each key starts a search. */
export function useSettled(typed: string): string {
  const [settled, setSettled] = useState(typed);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(typed), TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  return settled;
}
