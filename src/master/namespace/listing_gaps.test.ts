import assert from "node:assert/strict";
import { chmodSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { createMaster } from "../leader/ufs_fixture.ts";
import { ALICE, at, BOB, callBy } from "./master_fixture.ts";

test("streams and pages that are not strict succeed, and log their gaps once", async () => {
  const { fileSystem, put, root, events } = createMaster();
  put("d/closed/a");
  chmodSync(`${root}/d/closed`, 0o700);
  writeFileSync(Buffer.concat([Buffer.from(`${root}/d/caf`), Buffer.of(0xe9)]), "");
  const options = { isRecursive: true, loadMetadata: "once" } as const;
  const paged = { ...options, batchSize: 10, prefix: "", offset: { kind: "start" } } as const;
  for (let round = 0; round < 2; round++) {
    for await (const _ of fileSystem.listStatus(callBy(ALICE), at("/d"), options));
    await fileSystem.listStatusPartial(callBy(BOB), at("/d"), paged);
  }
  const logged = events.filter((event) => event.kind === "listingIncomplete");
  assert.deepEqual(
    logged.map(({ user }) => user),
    [ALICE.user, BOB.user],
  );
  for (const { message } of logged) assert.match(message, /closed: permission denied.*caf\ufffd/s);
});
