import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { MasterActions } from "./master_actions.ts";
import type { WebRequest } from "./server.ts";
import type { MasterSource } from "./sources.ts";

test("a removal goes on for a browser's repeat, and ends when that is gone, too", async (t) => {
  const signals: AbortSignal[] = [];
  const remove = (_path: string, _isRecursive: boolean, signal: AbortSignal) =>
    new Promise(() => signals.push(signal));
  const guard = { isEnabled: true, allowedHosts: () => [] };
  const actions = new MasterActions({ guard, files: { remove } } as unknown as MasterSource);
  const ask = async () => {
    const aborter = new AbortController();
    const body = Readable.from([Buffer.from('{"path":"/d","operation":"1"}')]);
    const headers = { host: "localhost", "content-type": "application/json" };
    const request = { method: "POST", headers, body, signal: aborter.signal } as WebRequest;
    void actions.of("remove", request)?.();
    await setImmediate();
    return aborter;
  };
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const statesLater = () => {
    t.mock.timers.tick(60_000);
    return signals.map(({ aborted }) => aborted);
  };
  (await ask()).abort();
  const repeat = await ask();
  assert.deepEqual(statesLater(), [false]);
  repeat.abort();
  assert.deepEqual(statesLater(), [true]);
});
