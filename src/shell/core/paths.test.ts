import assert from "node:assert/strict";
import { test } from "node:test";
import { expandAll } from "./paths.ts";
import type { Session } from "./session.ts";

test("a wildcard may match more names than a call takes arguments", async () => {
  const count = 150_000;
  const files = {
    getStatus: async () => ({ isDirectory: true }),
    *listStatus() {
      for (let at = 0; at < count; at++) yield { name: `${at}`, path: `/${at}` };
    },
  };
  const session = { console: {}, open: async (path: string) => ({ files, path }) };
  assert.equal((await expandAll(session as unknown as Session, ["/*"])).length, count);
});
