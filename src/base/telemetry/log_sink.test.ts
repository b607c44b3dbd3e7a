import assert from "node:assert/strict";
import { test } from "node:test";
import { LogSink } from "./log_sink.ts";

/** A sink on a destination that takes `freeBytes`, and then fails with `code`. */
function scene(code: string) {
  const state = { freeBytes: 0, text: "", nowMs: 0, onRefusal: () => {} };
  const timers: (() => void)[] = [];
  const sink: LogSink = new LogSink({
    clock: { monotonicMs: () => state.nowMs, wallMs: () => 0 },
    timers: {
      after: (_, run) => {
        timers.push(run);
        return { cancel() {} };
      },
      soon: (run) => run(),
    },
    write(bytes) {
      const taken = bytes.subarray(0, state.freeBytes);
      if (taken.length === 0) {
        state.onRefusal();
        throw Object.assign(new Error(code), { code });
      }
      state.freeBytes -= taken.length;
      state.text += Buffer.from(taken).toString("latin1");
      return taken.length;
    },
    onDropped: (count) => sink.write(`dropped ${count}\n`),
  });
  return { sink, state, timers };
}

test("LogSink writes a line at once, so that it survives a crash", () => {
  const { sink, state, timers } = scene("ENOSPC");
  state.freeBytes = 100;
  sink.write("last words\n");
  assert.deepEqual([state.text, timers.length], ["last words\n", 0]);
});

for (const code of ["ENOSPC", "EAGAIN", "EPIPE"])
  test(`LogSink buffers 1 MiB at ${code}, counts the rest, and goes on with whole lines`, () => {
    const { sink, state, timers } = scene(code);
    const lines = Array.from({ length: 1500 }, (_, at) => `${String(at).padEnd(1023)}\n`);
    state.freeBytes = 10;
    for (const line of lines) sink.write(line);
    assert.deepEqual([sink.droppedCount, timers.length], [475, 1]);
    state.freeBytes = Number.MAX_SAFE_INTEGER;
    timers[0]?.();
    sink.write("next\n");
    assert.equal(state.text, `${lines.slice(0, 1025).join("")}dropped 475\nnext\n`);
  });

test("LogSink.flush() waits for a slow reader, but not for a stalled one or a full disk", () => {
  const flushed = (code: string, onRefusal: (state: { freeBytes: number }) => void) => {
    const { sink, state } = scene(code);
    sink.write("fatal\n");
    state.onRefusal = () => {
      state.nowMs += 100;
      onRefusal(state);
    };
    sink.flush();
    return [state.text, state.nowMs];
  };
  assert.deepEqual(
    flushed("EAGAIN", (state) => Object.assign(state, { freeBytes: 3 })),
    ["fatal\n", 200],
  );
  assert.deepEqual(
    flushed("EAGAIN", () => {}),
    ["", 500],
  );
  assert.deepEqual(
    flushed("ENOSPC", () => {}),
    ["", 100],
  );
});
