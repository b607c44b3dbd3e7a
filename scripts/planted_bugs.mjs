/**
 * Bugs for the simulator to find, which proves that its checkers can fail. Each bug replaces one or
 * more (`also`) pieces of the product's source, which must occur exactly once. `npm run sim --
 * --planted` looks for the first seed at which the right checker fails. `shows` names these
 * checkers (docs/internals/simulator.md). By default these are all except I8 (the cluster makes no
 * progress) and BUG (the product itself finds the error), which only count for bugs that cause
 * exactly that.
 */
export const SAFETY = ["I1", "I2", "I3", "I4", "I5", "I6", "I7", "I9", "I11", "I13"];

const core = "src/consensus/raft/core.ts";
const leadership = "src/consensus/raft/leadership.ts";
const log = "src/consensus/raft/log.ts";
const wal = "src/consensus/journal/log/wal.ts";

export const PLANTED_BUGS = [
  // Bugs that are found soonest come first.
  {
    name: "skipFsync",
    file: "src/consensus/journal/log/file_system.ts",
    find: "    await file.datasync();\n  } catch (cause) {",
    replace: "    await file.sizeSync();\n  } catch (cause) {",
  },
  {
    name: "durableBeforeSync",
    file: wal,
    find: "    await this.#writeDurably(segment, this.#descriptor.partsFor(segment.identity, state, part));\n    this.#noteDurable(segment, bytes.length);",
    replace:
      "    this.#noteDurable(segment, bytes.length);\n    void this.#writeDurably(segment, this.#descriptor.partsFor(segment.identity, state, part));",
  },
  {
    name: "voteBeforeDurable",
    file: core,
    find: "    this.#outbox.sendAfterPersist(candidate, this.#term, body);",
    replace: "    this.#outbox.send(candidate, this.#term, body);",
  },
  {
    name: "commitByOneLess",
    file: "src/consensus/raft/quorum.ts",
    find: "return Math.floor(voterCount / 2) + 1;",
    replace: "return Math.ceil(voterCount / 2) - (voterCount === 5 ? 1 : 0);",
  },
  {
    name: "endOfWhatHasNone",
    file: "src/master/model/ttl_index.ts",
    find: "if (inode.ttlMs < 0) return null;",
    replace: "if (inode.ttlMs < -1) return null;",
  },
  {
    name: "nothingEnds",
    shows: ["I8"],
    file: "src/master/namespace/file_system_master.ts",
    find: "reclaimer, ttl, lazy]",
    replace: "reclaimer, lazy]",
  },
  {
    name: "reusedReadId",
    shows: ["BUG"],
    file: "src/consensus/journal/waiting.ts",
    find: "    this.#context += 1;\n    this.#asked.set(this.#context, this.#queued);",
    replace:
      "    this.#context = Math.max(1, this.#context);\n    this.#asked.set(this.#context, this.#queued);",
  },
  {
    name: "forgetVote",
    file: wal,
    find: "return { ...this.#hardState, commitIndex };",
    replace: "return { ...this.#hardState, vote: null, commitIndex };",
  },
  {
    name: "voteTwice",
    file: core,
    find: "return this.#vote === candidate || (this.#vote === null && this.#leaderOfTerm === null);",
    replace: "void candidate; return true;",
  },
  {
    name: "ackBeforeDurable",
    file: core,
    find: 'this.#outbox.sendAfterPersist(leader, this.#term, { kind: "appendAccepted", matchIndex });',
    replace: 'this.#outbox.send(leader, this.#term, { kind: "appendAccepted", matchIndex });',
  },
  {
    name: "appendWithoutPrevCheck",
    file: core,
    find: "if (known === 0 && !log.has(prevLogIndex, prevLogTerm)) {",
    replace: "if (known === 0 && prevLogIndex > log.lastIndex) {",
  },
  {
    name: "commitBehindMatch",
    file: leadership,
    find: "commitIndex: Math.min(peer.matchIndex, this.#log.commitIndex),",
    replace: "commitIndex: this.#log.commitIndex,",
  },
  {
    name: "dedupeNotReplicated",
    file: "src/master/leader/proposer.ts",
    find: "      operationId,\n      principal: { user, groups, isSuperuser },",
    replace: "      operationId: null,\n      principal: { user, groups, isSuperuser },",
  },
  {
    name: "positionAfterTheRows",
    file: "src/master/commands/state_machine.ts",
    find: "      transaction.put(POSITION_KEY, positionRow.encode(row));\n",
    replace: "",
    also: [
      {
        file: "src/master/commands/state_machine.ts",
        find: "    position = reached;\n    usage = counted;",
        replace:
          "    store.transact((transaction) => transaction.put(POSITION_KEY, positionRow.encode({ schemaVersion: STORE_SCHEMA_VERSION, ...reached })));\n    position = reached;\n    usage = counted;",
      },
    ],
  },
  {
    name: "checkpointNotSynced",
    file: "src/consensus/journal/checkpoints/checkpoint_file.ts",
    find: "  await writeFully(file, encodeSeal(manifest, crc32c), imageBytes);\n  await file.datasync();",
    replace: "  await writeFully(file, encodeSeal(manifest, crc32c), imageBytes);",
  },
  {
    name: "voteForOlderLog",
    file: log,
    find: "return one.term > other.term || (one.term === other.term && one.index >= other.index);",
    replace: "return one.index >= other.index;",
  },
  {
    name: "learnerCountsForCommit",
    file: leadership,
    find: "      const index = majorityValue(this.#membership.voters, (voter) =>\n",
    replace:
      "      const index = majorityValue([...this.#membership.voters.slice(this.#membership.learners.length), ...this.#membership.learners], (voter) =>\n",
  },
  {
    // The main thread serves only after it has applied an entry of the term. That would hide this
    // bug, so both checks are removed.
    name: "readBeforeOwnTerm",
    file: leadership,
    find: "this.#reads.ask(context, this.#isTermCommitted() ? this.#log.commitIndex : null);\n    if (this.#isTermCommitted()) this.#askQuorum();",
    replace: "this.#reads.ask(context, this.#log.commitIndex);\n    this.#askQuorum();",
    also: [
      {
        file: "src/consensus/journal/replicated_journal.ts",
        find: "if (!isSameTerm) this.#endLeadership();",
        replace:
          'if (!isSameTerm) this.#endLeadership();\n    if (softState.role === "leader" && this.#servingTerm === null) this.#beginServing(softState.term);',
      },
    ],
  },
  {
    name: "readWithoutBarrier",
    file: "src/master/namespace/namespace_reader.ts",
    find: "    await this.#parts.begin();\n    await this.#parts.journal.readBarrier();\n  }",
    replace: "    await this.#parts.begin();\n  }",
  },
  {
    name: "trimBehindASnapshot",
    shows: ["BUG"],
    file: wal,
    find: "    if (index < this.firstIndex()) return;\n",
    replace: "",
  },
  {
    name: "readWithoutQuorum",
    file: leadership,
    find: "        ? Number.POSITIVE_INFINITY\n        : (this.#peers.get(voter)?.readContext ?? 0),",
    replace: "        ? Number.POSITIVE_INFINITY\n        : Number.POSITIVE_INFINITY,",
  },
  {
    name: "wipedDiskKeepsItsId",
    file: "src/consensus/journal/members/founding.ts",
    find: 'knownAs === "same" && isSameGroup',
    replace: "isSameGroup",
  },
  {
    // The loop also checks whether a checkpoint is newer than the state. That would hide this bug,
    // so both checks are removed.
    name: "snapshotTakesBack",
    file: core,
    find: "if (log.commitIndex >= index || log.has(index, term)) {",
    replace: "if (log.commitIndex === index) {",
    also: [
      {
        file: "src/consensus/journal/thread/raft_loop.ts",
        find: "const isNews = checkpoint.snapshot.index > delivery.deliveredIndex;",
        replace: "const isNews = checkpoint.snapshot.index > 0;",
      },
    ],
  },
  {
    name: "readByOlderHeartbeat",
    file: leadership,
    find: "peer.readContext = Math.max(peer.readContext, readContext);",
    replace: "peer.readContext = this.#reads.pendingContext; void readContext;",
  },
  {
    // Waiting callers are rejected at the end of a leadership. That would hide this bug, so both
    // checks are removed.
    name: "answerForAnotherEntry",
    file: "src/consensus/journal/waiting.ts",
    find: "if (head.term !== term) this.#rejectUntil(head, end, overwritten);",
    replace: "if (head.term > term) this.#rejectUntil(head, end, overwritten);",
    also: [
      {
        file: "src/consensus/journal/replicated_journal.ts",
        find: "    this.#proposals.rejectAll(error);\n",
        replace: "",
      },
    ],
  },
  {
    name: "skipDedupe",
    file: "src/master/commands/apply.ts",
    find: "if (first !== null) return { isOk: true, ...first };",
    replace: "if (first !== null && key === null) return { isOk: true, ...first };",
  },
  {
    name: "orphansWithoutGrace",
    file: "src/master/workers/block_master.ts",
    find: "if (now - sinceMs < this.#options.orphanGraceMs || looked === FREES_PER_REPLY) break;",
    replace: "if (sinceMs > now || looked === FREES_PER_REPLY) break;",
  },
  {
    name: "twoMembershipsAtOnce",
    shows: ["BUG", "I3", "I4"],
    file: leadership,
    find: 'if (this.#log.isMembershipPending) return "pending";',
    replace: 'if (this.#log.lastIndex < 0) return "pending";',
  },
  {
    name: "truncateDamaged",
    file: "src/consensus/journal/log/wal_recovery.ts",
    find: "  const hole = log.hole ?? holeAtEnd(walk, log, survey);\n  if (hole !== null)",
    replace:
      "  const hole = log.hole ?? holeAtEnd(walk, log, survey);\n  if (hole !== null && log.hole !== null)",
  },
  {
    name: "leaderForEver",
    shows: ["I8"],
    file: leadership,
    find: "return silenceTicks < timeoutTicks;",
    replace: "return silenceTicks < timeoutTicks || true;",
  },
  {
    name: "ignorePromised",
    file: log,
    find: "(this.#promised === null || isAtOrBehind(other, this.#promised))",
    replace: "true",
  },
  {
    name: "damagedCheckpointIsServed",
    shows: ["I8"],
    file: "src/consensus/journal/checkpoints/checkpoint_store.ts",
    find: "if (offsetBytes === 0 && !(await this.#isSound(found))) return null;",
    replace: "if (offsetBytes < 0 && !(await this.#isSound(found))) return null;",
  },
  {
    name: "commitOldTerm",
    file: leadership,
    find: "if (index <= this.#log.commitIndex || !this.#log.has(index, this.#term)) return;",
    replace: "if (index <= this.#log.commitIndex) return;",
  },
  {
    name: "promiseTooLittle",
    file: "src/consensus/journal/log/wal_recovery.ts",
    find: "const promised = mark.promised !== null && isAtLeast(mark.promised, last) ? mark.promised : last;",
    replace: "const promised = prefix; void isAtLeast;",
  },
  {
    name: "nothingToOfferAfterACut",
    shows: ["I8"],
    file: "src/consensus/journal/checkpoints/state_keeper.ts",
    find: "const isLacking = this.#options.logBegin() > (this.snapshot()?.index ?? 0);",
    replace: "const isLacking = this.#options.logBegin() < 0;",
  },
  {
    name: "resumedWithoutRewriting",
    file: "src/consensus/journal/checkpoints/checkpoint_store.ts",
    find: "      await rewrite(file);\n",
    replace: "",
  },
];
