import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { expandAll } from "./paths.ts";
import type { Session } from "./session.ts";
import { requireNoWildcardGaps } from "./wildcard_gaps.ts";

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

test("a wildcard reports a skipped name only if it matches", async () => {
  const xattr = new Map([["rockpool.skipped.1", Buffer.from("1\0caf\ufffd")]]);
  const files = {
    getStatus: async () => ({ isDirectory: true, xattr }),
    async *listStatus() {
      yield { name: "file", path: "/file" };
      throw new RockpoolError("FAILED_PRECONDITION", "/ is incomplete. Left out: caf\ufffd", "", {
        reason: "ENTRIES_OMITTED",
      });
    },
  };
  const session = {
    console: {},
    open: async (path: string) => ({ files, path }),
  } as unknown as Session;
  const find = (pattern: string) => expandAll(session, [pattern]);
  await find("/f*");
  requireNoWildcardGaps(session);
  assert.equal((await find("/*")).length, 1);
  assert.throws(() => requireNoWildcardGaps(session), /caf/);
  await assert.rejects(find("/c*"), /Left out/);
});
