/**
 * Bugs that measure the system simulator (see plant.mjs). A model wrote them from the product's
 * sources, without a look at the simulator. They name no plot and no seed. When a source changes,
 * adapt `find` and `replace`, but keep the bug's effect.
 */
export const BLIND_BUGS = [
  {
    name: "overwriteSparesEarlierWriter",
    area: "leases",
    file: "src/master/commands/writes/open.ts",
    find: "openFilesOn(editor.view, shadowed)",
    replace: "openFilesOn(editor.view, file)",
    effect:
      "A second in-place overwrite does not revoke the first, whose close then succeeds and makes the later writer fail.",
  },
  {
    name: "newLeaderCountsSilenceFromStart",
    area: "leases",
    file: "src/master/leader/writes/lease_keeper.ts",
    find: "this.#renewals.clear();\n      this.#electedMs = this.#nowMs();",
    replace: "this.#renewals.clear();",
    effect:
      "After a failover to a master that has run for over ten minutes, live overwrites lose their leases at once and fail.",
  },
  {
    name: "renamedDirectoryNotRecalled",
    area: "leases",
    file: "src/master/leader/sessions/cache_leases.ts",
    find: "    after.name === before.name &&\n",
    replace: "",
    effect:
      "After a directory is renamed within its parent, other sessions still take cached statuses under the old path as current.",
  },
  {
    name: "oldTermConfirmsRecalls",
    area: "leases",
    file: "src/master/leader/sessions/sessions.ts",
    find: "if (beat.term === term) this.#leases.confirm",
    replace: "if (beat.term <= term) this.#leases.confirm",
    effect:
      "After a failover a session keeps its cached statuses, and uses them although others have since changed those files.",
  },

  {
    name: "staleRevisionAccepted",
    area: "conditions",
    file: "src/master/commands/edit.ts",
    find: "revisionOf(file) !== ifRevision",
    replace: "revisionOf(file) < ifRevision",
    effect: "A patch with an outdated ifRevision succeeds and overwrites another client's update.",
  },
  {
    name: "publishIgnoresSeen",
    area: "conditions",
    file: "src/master/commands/writes/publish.ts",
    find: "for (const seen of command.seen) checkUnchanged",
    replace: "for (const seen of command.seen.slice(1)) checkUnchanged",
    effect:
      "Two concurrent conditional overwrites (If-Match) of one version both succeed, so one update is lost.",
  },
  {
    name: "refusedPutRepeatedUnconditionally",
    area: "conditions",
    file: "src/ufs/s3/s3_staging.ts",
    find: "const next = this.#conditionOver(now);",
    replace: 'const next = expected === null ? "anything" : this.#conditionOver(now);',
    effect:
      "An external object that appears between the HEAD and the PUT of a write-through create is silently overwritten.",
  },
  {
    name: "localDeleteIgnoresVersion",
    area: "conditions",
    file: "src/ufs/local/local_ufs.ts",
    find: "stats.isFile() && !(await meetsCondition(clean, stats, condition))",
    replace: "stats.isFile() && !meetsCondition(clean, stats, condition)",
    effect:
      "A delayed or retried delete in a local store removes a newer file that an external writer has put there since it began.",
  },

  {
    name: "firstColdReadSkipsVersionCheck",
    area: "fetching",
    file: "src/worker/streams/store_files.ts",
    find: "if (!isJustTold) memo =",
    replace: "if (!isJustTold && remembered !== undefined) memo =",
    effect:
      "A worker's first cold read of an externally replaced file returns the new bytes under the old length, or mixed with cached old blocks.",
  },
  {
    name: "editedBlockReadAtItsIndex",
    area: "fetching",
    file: "src/worker/streams/store_files.ts",
    find: "offsetBytes: editedBlock.index * known.blockBytes",
    replace: "offsetBytes: editedBlock.index * editedBlock.lengthBytes",
    effect:
      "A cold read of the short last block of an appended or patched multi-block file returns bytes from the wrong offset.",
  },
  {
    name: "failedExtentKept",
    area: "fetching",
    file: "src/worker/fetch/extents.ts",
    find: "extent.isSpent || extent.range === null || this.#isStopped",
    replace: "extent.isSpent || this.#isStopped",
    effect:
      "After one failed fetch, reads of that range keep failing with the old error for as long as they are retried, although the store is back.",
  },

  {
    name: "editedBlocksCountAsStored",
    area: "eviction",
    file: "src/worker/store/eviction/file_states.ts",
    find: "if (isBlockStored(id, storedRevision)) {",
    replace: "if (storedRevision !== null) {",
    effect:
      "Under cache pressure, blocks appended or patched onto a stored file are evicted before their upload, and the edit is lost.",
  },
  {
    name: "unansweredQuestionMeansDeleted",
    area: "eviction",
    file: "src/worker/store/eviction/file_states.ts",
    find: "+ SILENCE_TTL_MS;\n      return UNKNOWN;",
    replace: "+ SILENCE_TTL_MS;\n      return DELETED;",
    effect: "A full worker that cannot reach a leader evicts the only copy of cache-only files.",
  },
  {
    name: "unpinnedBlocksNeverEvictable",
    area: "eviction",
    file: "src/worker/store/storage_tiers.ts",
    find: "this.#parked.delete(entry);\n      this.#idle.add(entry);",
    replace: "this.#parked.delete(entry);",
    effect:
      "Blocks that were pinned or awaited persistence while the cache was full stay unevictable afterwards, so writes fail for lack of room.",
  },

  {
    name: "renamedPrimaryLeavesIndex",
    area: "links",
    file: "src/master/model/inode_editor.ts",
    find: "if (leadsToPrimary(this.view, inode)) addToIndex",
    replace: 'if (inode.kind === "file" && leadsToPrimary(this.view, inode)) addToIndex',
    effect:
      "After a directory with a hard-linked file is renamed, deleting a tree above it loses the content of the file's unpersisted names elsewhere.",
  },
  {
    name: "rewrittenNamesNotPersisted",
    area: "links",
    file: "src/master/commands/posix/hard_links.ts",
    find: "  for (const id of ids) queueCopy(context, id);",
    replace: "  for (const id of kept) queueCopy(context, id);",
    effect:
      "After a hard-linked file is rewritten, the store keeps the old content under its other names.",
  },
  {
    name: "innerLinkResolvedLast",
    area: "links",
    file: "src/master/model/posix/symbolic_links.ts",
    find: "names.unshift(",
    replace: "names.push(",
    effect:
      "A symbolic link whose target passes through a link to a directory is listed as empty and cannot be opened, or shows another file.",
  },

  {
    name: "splitLockLosesTail",
    area: "locks",
    file: "src/base/common/file_lock.ts",
    find: "if (lock.endBytes > change.endBytes)",
    replace: "else if (lock.endBytes > change.endBytes)",
    effect:
      "Unlocking or converting the middle of a range also releases its tail, which another client can then lock.",
  },
  {
    name: "sessionOnlyGuardIgnored",
    area: "locks",
    file: "src/master/commands/session.ts",
    find: "if (guard === undefined) return;",
    replace: "if (guard === undefined || guard.nodes.length === 0) return;",
    effect:
      "A client whose session and locks have ended can still make changes guarded by that session, over those of the new lock holder.",
  },
  {
    name: "rewrittenLockedFileEvicted",
    area: "locks",
    file: "src/master/leader/durability/object_metadata.ts",
    find: "locksOf(view.rows, nodeIdOf(inode))",
    replace: "locksOf(view.rows, inode.id)",
    effect:
      "Metadata eviction takes a locked file that was once overwritten, after which a second client gets the same exclusive lock.",
  },
  {
    name: "cachedAbsenceOutlivesInterval",
    area: "freshness",
    file: "src/master/leader/sync/ufs_loader.ts",
    find: "if (this.#settings.cachesAbsence(path)) return sinceMs;",
    replace: "if (this.#settings.cachesAbsence(path)) return CACHED;",
    effect:
      "With negative caching, an external file whose name was once looked up stays missing after the sync interval.",
  },
  {
    name: "listingDigestOmitsVersion",
    area: "freshness",
    file: "src/master/leader/sync/directory_load.ts",
    find: "lastModifiedMs, fingerprint, ctimeUs })",
    replace: "a: lastModifiedMs, b: fingerprint, c: ctimeUs })",
    effect:
      "A sync by listing misses an external rewrite of the same length, so the old bytes are still served.",
  },
  {
    name: "listingAgeCountsFromItsEnd",
    area: "freshness",
    file: "src/master/leader/sync/store_queries.ts",
    find: "listedMs: observation.begunMs",
    replace: "listedMs: this.now()",
    effect:
      "An external change made while a slow listing is under way stays invisible for longer than the sync interval.",
  },
  {
    name: "directoryLeaseIgnoresListingAge",
    area: "freshness",
    file: "src/master/leader/sync/ufs_loader.ts",
    find: "return knownMs + intervalMs - this.#queries.now();",
    replace: "return this.#queries.now() - knownMs < intervalMs ? intervalMs : 0;",
    effect:
      "A mount or gateway serves an externally replaced or deleted file for up to two sync intervals.",
  },
  {
    name: "renewalForgetsEarlierRecalls",
    area: "freshness",
    file: "src/client/session/directory_lease.ts",
    find: "this.#extend(answer);",
    replace:
      "for (const one of [this, ...this.#pages]) one.watch = answer.watch;\n    this.#extend(answer);",
    effect:
      "A lease that was recalled while idle is revived by its renewal, and shows files that others have replaced or deleted.",
  },
  {
    name: "changedFileKeepsDirectoryLease",
    area: "freshness",
    file: "src/master/leader/sessions/cache_leases.ts",
    find: "inode !== null && inode.parentId !== NO_PARENT",
    replace: 'inode?.kind === "directory" && inode.parentId !== NO_PARENT',
    effect:
      "After an acknowledged append or chmod of a file, opens under its directory's lease still get the old length and rights.",
  },
  {
    name: "lookupCountsAsReadPermission",
    area: "permissions",
    file: "src/front_ends/fuse/names/view.ts",
    find: "identity, accessBits = 0 } = known;",
    replace: "identity, accessBits = READ } = known;",
    effect: "On a mount, a user who may only look a small file up can open it for reading.",
  },
  {
    name: "grantIgnoresNearestAncestor",
    area: "permissions",
    file: "src/master/leader/sessions/read_grants.ts",
    find: "of chain)",
    replace: "of chain.toSpliced(-2, 1))",
    effect:
      "After a chmod closes the parent of a leased directory, a reader with a grant goes on reading for more than 10 s.",
  },
  {
    name: "grantKeyExpiresByWallClock",
    area: "permissions",
    file: "src/worker/masters/grant_keys.ts",
    find: "untilMs: nowMs + ANSWER_MS",
    replace: "untilMs: this.#world.clock.wallMs() + ANSWER_MS",
    effect:
      "A worker keeps honouring a revoked grant long after 10 s, so a user reads a file despite a chmod.",
  },
  {
    name: "consentSharedAmongUsers",
    area: "permissions",
    file: "src/worker/streams/data_access.ts",
    find: "[fileIdOfBlock(blockId), caller?.user, ...(caller?.groups ?? [])]",
    replace: "[fileIdOfBlock(blockId)]",
    effect:
      "A user who has lost the right to read an open file still gets its bytes whenever another user has just read it.",
  },
  {
    name: "firstWriteOfHandleNotLogged",
    area: "recovery",
    file: "src/front_ends/fuse/files/open_files.ts",
    find: "if (handle.change !== change) this",
    replace: 'if (change === "none") this',
    effect:
      "A mount's crash loses uncommitted writes to an existing file, yet the writer's fsync and close succeed.",
  },
  {
    name: "emptiedBlankFileHasNoCreator",
    area: "recovery",
    file: "src/front_ends/fuse/files/open_file.ts",
    find: "this.node.openCount === 1;",
    replace: "this.node.openCount === 0;",
    effect:
      "An empty file (mktemp) whose first content is lost in a mount's crash keeps its name, and passes for complete.",
  },
  {
    name: "recoveryForgetsAwaitedStore",
    area: "recovery",
    file: "src/front_ends/fuse/files/open_file.ts",
    find: "    if (row.awaitsStore) this.#early.count += 1;\n",
    replace: "",
    effect:
      "After a mount's recovery, the close of a write-through file that was committed early returns before the store has it.",
  },
  {
    name: "quietConnectedWriterLosesName",
    area: "leases",
    file: "src/master/leader/writes/lease_keeper.ts",
    find: "return this.#absenceMs(inode.id) <",
    replace: "return this.#silenceMs(inode.id) <",
    effect:
      "A connected Alluxio client that fills a block for ten minutes loses its new file to another client's plain create.",
  },
  {
    name: "successorsJudgedByCreation",
    area: "durability",
    file: "src/master/leader/durability/successors.ts",
    find: "({ id, modifiedMs }: Inode,",
    replace: "({ id, createdMs: modifiedMs }: Inode,",
    effect:
      "A delete does not wait for an older file that was since appended to or rewritten on a mount, so the only data is in the cache.",
  },
  {
    name: "barrierAcceptsAnyStoredRevision",
    area: "durability",
    file: "src/master/leader/durability/persist_barrier.ts",
    find: "(storedRevisionOf(now) ?? -1) < revisionOf(then)",
    replace: "storedRevisionOf(now) === null",
    effect:
      "An fsync after an append or patch of a stored file returns while the store still has the old content.",
  },
];
