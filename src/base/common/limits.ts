/**
 * Limits that several parts share, each with its reason. At a limit callers get RESOURCE_EXHAUSTED
 * or have to wait; memory never grows without bound.
 * @module
 */
const KiB = 1024;
const MiB = 1024 * KiB;

/**
 * Limit of HDFS and Alluxio for names. The key of a directory entry must also fit into LMDB's 1978
 * B.
 */
export const NAME_BYTES_MAX = 255;
export const PATH_BYTES_MAX = 4096;
export const PATH_DEPTH_MAX = 200;
/** Limit of S3 for keys. */
export const OBJECT_KEY_BYTES_MAX = 1024;
/** Maximum length of a path with properties of its own, because it is the key of a row. */
export const CONFIGURED_PATH_BYTES_MAX = 1900;

/**
 * Alluxio's page size for checksums. It is small enough for cheap repairs, and large enough that
 * CRCs take only 0.006 % more space.
 */
export const PAGE_BYTES = 64 * KiB;
/** Alluxio's client requests chunks of 1 MiB, and its decoder accepts at most 2 MiB. */
export const CHUNK_BYTES_MAX = 2 * MiB;
/** The usual chunk on the wire, and the unit of disk I/O. */
export const CHUNK_BYTES = 1 * MiB;
/** The chunk of a long, fast read between Rockpool's own processes. */
export const LONG_CHUNK_BYTES = 8 * MiB;
/** Adjacent reads after a seek are taken for a column's chunk, until they reach this length. */
export const LONG_RUN_BYTES = 8 * MiB;
/** How far a block reader may be ahead of what its client has acknowledged. */
export const READ_WINDOW_BYTES = 4 * MiB;

/**
 * Maximum size of one command. A rename with two paths of 4 KiB, or a listing fact of 1000 names,
 * fits many times.
 */
export const ENTRY_BYTES_MAX = 1 * MiB;
/** Maximum size of one append. It holds what arrived during the last fdatasync. */
export const BATCH_BYTES_MAX = 1 * MiB;
export const BATCH_ENTRIES_MAX = 4096;
/** Maximum number of proposals that wait for a commit. Beyond it callers get RESOURCE_EXHAUSTED. */
export const PROPOSALS_MAX = 16_384;
/**
 * Calls that one client makes to the masters at once. Others wait in the client, so that none times
 * out before a master reads it.
 */
export const MASTER_CALLS_MAX = 512;
/**
 * Whole files that one client writes at once. Each one occupies a stream to a worker, and space
 * there.
 */
export const WHOLE_WRITES_MAX = 128;
/**
 * Small files of streams that one client sends and completes at once, for each store. Each one
 * occupies a stream to a worker, which takes 4096.
 */
export const SMALL_FILES_MAX = 512;
/**
 * Whole ranges of files that one client reads at once from each mount. With thousands of streams a
 * worker would be late for all of them.
 */
export const READS_MAX = 128;
/** Maximum number of entries in one transaction. It limits how long the main loop is blocked. */
export const APPLY_ENTRIES_MAX = 256;
/** Maximum size of the entries in one transaction; the last entry may exceed it. */
export const APPLY_BYTES_MAX = 32 * 1024;
/** Entries and bytes sent to one peer and not yet acknowledged. */
export const PEER_INFLIGHT_ENTRIES_MAX = 4096;
export const PEER_INFLIGHT_BYTES_MAX = 8 * MiB;

/**
 * Names and values of one inode's extended attributes. The whole row must stay far below the size
 * of an entry.
 */
export const XATTR_BYTES_MAX = 64 * KiB;
/**
 * Named users and groups in one access control list, and characters per name. The row of a
 * directory holds both of its lists.
 */
export const ACL_NAMES_MAX = 100;
export const ACL_NAME_LENGTH_MAX = 128;
/** Entries in one message of a listing. A complete FileInfo takes about 400 B. */
export const LIST_BATCH = 1000;
/**
 * Blocks of one file. Their description fills a message, and freeing them blocks the main loop for
 * half a second.
 */
export const FILE_BLOCKS_MAX = 1_000_000;
/**
 * Children that one entry of a recursive delete removes. This keeps its application below about 20
 * ms.
 */
export const DELETE_BATCH = 1000;
/** Alluxio's retry cache size. More are kept while clients may still repeat their calls. */
export const DEDUPE_ENTRIES_MAX = 100_000;
/** Node's timers fire at once when they are set for longer. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/** Open blocks that a session reports each second: about 1 MB. */
export const OPEN_BLOCKS_MAX = 100_000;

/** A request to a store costs more than the bytes of such a file, so it is prefetched whole. */
export const SMALL_FILE_BYTES = 1024 * 1024;

/** Directory leases that one call renews. Each may start a listing. */
export const RENEWALS_MAX = 32;

/** Listings that are further apart are no tree walk: a person expects current answers. */
export const WALK_STEP_MS = 1000;

/**
 * A login that was not used for three days ends: `alluxio.security.stale.channel.purge.interval`.
 */
export const LOGIN_STALE_MS = 3 * 24 * 3_600_000;
