/**
 * Bugs for the simulator of journals on a shared store to find (`npm run sim -- --shared
 * --planted`). They work as in planted_bugs.mjs.
 */
export const SAFETY = ["I1", "I2", "I4", "I6", "I7", "I10", "I11"];

const core = "src/consensus/ufs_journal/shared_journal_loop.ts";
const log = "src/consensus/ufs_journal/ufs_log.ts";
const windows = "src/consensus/ufs_journal/windows.ts";

export const PLANTED_BUGS = [
  {
    name: "collisionIgnored",
    file: log,
    find: 'return (await this.find(draft)) ?? { kind: "lost" };',
    replace: 'return { kind: "appended", end: draft.end };',
  },
  {
    name: "foreignObjectTakenForOurs",
    file: log,
    find: "const isOurs = bytes.length === draft.bytes.length && sealOf(bytes) === draft.end.seal;",
    replace: "const isOurs = bytes.length > 0;",
  },
  {
    name: "fenceNotWritten",
    file: core,
    find: "const outcome = await this.#appender.append(fence, isWanted);",
    replace: 'const outcome = { kind: "appended", end: fence.end };',
  },
  {
    name: "ambiguousTakenForSuccess",
    file: "src/consensus/ufs_journal/appender.ts",
    find: "        this.tell(error);\n        if (!isWanted())",
    replace:
      '        if (isAmbiguous(error)) return { kind: "appended", end: draft.end };\n        if (!isWanted())',
  },
  {
    name: "epochNotRaised",
    file: log,
    find: "epoch: end.epoch + 1 }",
    replace: "epoch: Math.max(1, end.epoch) }",
  },
  {
    name: "fenceRemovedByTrim",
    file: log,
    find: "if (!(await this.#isFenceAt(index))) superfluous.push(index);",
    replace: "superfluous.push(index);",
  },
  {
    name: "fenceRemovedByMerge",
    file: log,
    find: "if (!isFence(object)) superfluous.push(start);",
    replace: "superfluous.push(start);",
  },
  {
    name: "removedBeforeItIsMerged",
    file: log,
    find: "await this.#options.store.create(name, concat(parts, sizeBytes));",
    replace: "void this.#options.store.create(name, concat(parts, sizeBytes)).catch(() => {});",
  },
  {
    name: "buriedFenceCounts",
    file: core,
    find: "const isBuried = await log.isBuried(fence.end.index);",
    replace: "const isBuried = fence.end.index < 0;",
  },
  {
    name: "buriedFenceIsWithdrawn",
    file: core,
    find: "      if (isBuried) {\n        await this.#pauses.wait(RETRY_MS_MIN);",
    replace:
      "      if (isBuried) {\n        await log.removeMerged([fence.end.index]);\n        await this.#pauses.wait(RETRY_MS_MIN);",
  },
  {
    name: "buriedFenceIsRead",
    file: log,
    find: "if (last === undefined || !isFence(last) || !(await this.isBuried(last.firstIndex)))",
    replace: "if (last === undefined || last.firstIndex > 0)",
  },
  {
    name: "windowNotMarked",
    file: windows,
    find: "for (const window of windows) await this.#make(this.#name(0, window));",
    replace: "void windows;",
  },
  {
    name: "readNotConfirmed",
    file: core,
    find: "else if (isConfirmed === true)",
    replace: "else if (!areReadsStrict)",
  },
  {
    name: "strictReadNotChecked",
    file: core,
    find: "      isLast = await this.#options.log.isLast(this.#end);",
    replace: "      isLast = true;",
  },
  {
    name: "restOfAnObjectForgotten",
    shows: ["BUG", "I4", "I6"],
    file: core,
    find: "if (resumed.rest.length > 0) this.#deliver(",
    replace: "if (resumed.rest.length < 0) this.#deliver(",
  },
  {
    name: "unfitMasterKeepsTheLead",
    shows: ["I14"],
    file: core,
    find: "if (reason !== null) this.#giveUp(reason);",
    replace: "",
  },
  {
    name: "takeoverWithoutTimeout",
    shows: ["I14"],
    file: "src/consensus/ufs_journal/readiness.ts",
    find: "if (nowMs - this.#progress.atMs <= timeoutMs) return null;",
    replace: "if (timeoutMs > 0) return null;",
  },
  {
    name: "mastersYieldForEver",
    shows: ["I14"],
    file: "src/consensus/ufs_journal/readiness.ts",
    find: "if (nowMs - this.#progress.atMs <= timeoutMs) return null;",
    replace: "if (nowMs - this.#progress.atMs <= FIRST_ANSWER_MS_MIN) return null;",
  },
  {
    name: "deadStandbyIsAwaited",
    shows: ["I14"],
    file: "test/sim/shared_election.ts",
    find: "first.isAccepted || this.close(first)",
    replace: "{}",
  },
  {
    name: "formerSessionIsAwaited",
    shows: ["I14"],
    file: "test/sim/shared_election.ts",
    find: "if (this.#session === session) this.#election.closeFormer(session);",
    replace: "",
  },
  {
    name: "slowMergedFiles",
    shows: ["I8"],
    file: log,
    find: 'if (objects.length > 0) return { kind: "objects", objects };',
    replace: "",
  },
];
