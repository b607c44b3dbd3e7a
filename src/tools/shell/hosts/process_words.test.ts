import assert from "node:assert/strict";
import { test } from "node:test";
import { isRockpoolError } from "../../../base/common/errors.ts";
import { UsageError } from "../core/arguments.ts";
import { ramDiskNotice, refuseFormat, startWord, targetOf } from "./process_words.ts";

test("S0-57 S0-58 targetOf() distinguishes daemons of this host from those of all hosts", () => {
  assert.deepEqual(targetOf("all"), { kind: "hosts", daemons: ["master", "worker"] });
  assert.deepEqual(targetOf("masters"), { kind: "hosts", daemons: ["master"] });
  assert.deepEqual(targetOf("WORKERS"), { kind: "hosts", daemons: ["worker"] });
  assert.deepEqual(targetOf("local"), { kind: "here", daemons: ["master", "worker"] });
  assert.deepEqual(targetOf("worker"), { kind: "here", daemons: ["worker"] });
  assert.deepEqual(targetOf("proxies"), { kind: "hosts", daemons: ["proxy"] });
});

test("targetOf() explains processes that only Alluxio has, and refuses other words", () => {
  for (const word of [
    ..."job_master job_masters job-worker job_workers logserver".split(" "),
    "secondary_master",
  ]) {
    const target = targetOf(word);
    assert.equal(target.kind, "absent");
    assert.match(
      target.kind === "absent" ? target.why : "",
      new RegExp(`^There is no ${word.replace("-", "_")}: Rockpool has no `),
    );
  }
  for (const word of ["", "safe", "master1", "constructor", "__proto__"])
    assert.throws(() => targetOf(word), UsageError);
});

test("startWord() and ramDiskNotice() accept the words of the 2.9 start script", () => {
  assert.deepEqual(startWord("restart_workers"), { word: "workers", leavesRunning: true });
  assert.deepEqual(startWord("restart-worker"), { word: "worker", leavesRunning: true });
  assert.deepEqual(startWord("masters"), { word: "masters", leavesRunning: false });
  assert.equal(ramDiskNotice(undefined), null);
  assert.equal(ramDiskNotice("NoMount"), null);
  assert.match(ramDiskNotice("SudoMount") ?? "", /no RAM disk is mounted/);
  assert.throws(() => ramDiskNotice("Mounted"), UsageError);
  assert.throws(refuseFormat, (error) => isRockpoolError(error, "INVALID_ARGUMENT"));
});
