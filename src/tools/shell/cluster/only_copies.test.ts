import assert from "node:assert/strict";
import { test } from "node:test";
import type { FileSystem } from "../../../client/file_system.ts";
import type { GetOnlyCopiesResponse } from "../../../network/proto/gen/rockpool_internal.ts";
import type { Console } from "../core/console.ts";
import { untilStored } from "./only_copies.ts";

const NONE: GetOnlyCopiesResponse = {
  ...{ waitingCount: 0, unpersistedCount: 0, examples: [] },
  ...{ waitingExamples: [], unpersistedExamples: [], unfinishedExamples: [] },
};
const WORKER = { host: "w1", webPort: 30000 };
/** Has a directory that fails. */
const FAILING = { host: "w1", webPort: 30001 };

/** Asks masters that give these answers, one after the other. */
async function ask(
  worker: typeof WORKER,
  untilMs: number,
  ...answers: Partial<GetOnlyCopiesResponse>[]
) {
  const said: string[] = [];
  const console = {
    out: async (text: string) => void said.push(text),
    signal: new AbortController().signal,
  } as unknown as Console; // only these are used
  const onlyCopiesAt = async () => {
    const answer = answers.shift();
    assert.ok(answer !== undefined, "the masters are asked no more than needed");
    return { ...NONE, ...answer };
  };
  const lostStorage = async () => [{ ...FAILING, tierAlias: "SSD", paths: ["/ssd1"] }];
  const files = { admin: { onlyCopiesAt }, lostStorage } as unknown as FileSystem;
  const standing = await untilStored({ console }, files, worker, untilMs);
  return { ...standing, said: said.join("") };
}

test("files that are only cached, or not complete, are warned of and not waited for", async () => {
  const { reason, warnings, said } = await ask(WORKER, Infinity, {
    ...{ unpersistedCount: 2, unpersistedExamples: ["/a", "/b"] },
    ...{ unfinishedCount: 1, unfinishedExamples: ["/c"] },
  });
  assert.equal(reason, null);
  assert.equal(said, "");
  assert.match(
    warnings[0] ?? "",
    /^Warning: 2 files would be lost .*\/a, \/b\..*`fs persist PATH`/,
  );
  assert.match(
    warnings[1] ?? "",
    /^Warning: 1 file .* is not complete, such as \/c\..*`fs rm PATH`/,
  );
  assert.equal(warnings.length, 2);
});

test("files on their way to the under store are waited for, and forbid the removal at the end", async () => {
  const waiting = { waitingCount: 1, waitingExamples: ["/a"] };
  const stored = await ask(WORKER, Infinity, waiting, {});
  assert.deepEqual([stored.reason, stored.warnings], [null, []]);
  assert.match(
    stored.said,
    /^Waiting for 1 file of worker w1:30000 that is not in the under store/,
  );
  const { reason } = await ask(WORKER, -Infinity, waiting);
  assert.match(reason ?? "", /NOT safe to remove\. 1 file on the way .*, such as \/a\./);
});

test("a directory that fails is warned of, since its files may not be counted", async () => {
  const { warnings } = await ask(FAILING, Infinity, {});
  assert.match(warnings.join("\n"), /^Warning: worker w1:30001 does without \/ssd1\. [^\n]*$/);
});
