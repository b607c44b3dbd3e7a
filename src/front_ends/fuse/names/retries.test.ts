import assert from "node:assert/strict";
import { test } from "node:test";
import type { FuseRequest, Operation } from "../kernel/request.ts";
import { NO_RECORDER, type SavedRetry } from "../recovery/rows.ts";
import { Retries } from "./retries.ts";

const requestOf = (operation: Operation): FuseRequest => ({
  uid: 0,
  gid: 0,
  pid: 7,
  unique: 1,
  node: 2,
  operation,
});

test("a repeated call is recognized although each of its requests reaches a new process", () => {
  let logged: readonly SavedRetry[] = [];
  function nextProcess(): Retries {
    const touch = () => {
      logged = retries.save();
    };
    const retries: Retries = new Retries({ ...NO_RECORDER, touch });
    retries.restore(logged);
    return retries;
  }
  const open = requestOf({ kind: "open", flags: 0 });
  nextProcess().answered(open, "report", "ESTALE");
  nextProcess().answered(requestOf({ kind: "lookup", name: "report" }), "", null);
  assert.ok(nextProcess().isRetry(open));
  nextProcess().answered(open, "report", null);
  assert.ok(!nextProcess().mayBeRetry(open));
});
