/**
 * Events of the namespace, for logs and metrics.
 * @module
 */
import type { TtlAction } from "../../base/common/file_facts.ts";
import type { Path } from "../../base/common/path.ts";

export type NamespaceEvent =
  /** A client was silent for its timeout, and has lost its locks. */
  | { readonly kind: "sessionExpired"; readonly user: string; readonly label: string }
  | { readonly kind: "namespaceInitialized"; readonly rootUfsUri: string }
  /**
   * The previous leader ended during a restore; the cluster serves nothing until the restore is
   * complete.
   */
  | { readonly kind: "restoreInterrupted"; readonly progress: string }
  /** A change in the under store failed temporarily, and is retried. */
  | {
      readonly kind: "intentDelayed";
      readonly intentId: number;
      readonly what: string;
      readonly message: string;
      readonly retryInMs: number;
    }
  /** An external file keeps its name, and the cluster's file has got another one. */
  | { readonly kind: "persistConflict"; readonly path: Path; readonly conflictPath: Path }
  /** A success marker waits for the worker or the store of a file. */
  | { readonly kind: "jobCommitDelayed"; readonly path: Path; readonly message: string }
  /** The under store permanently refuses a change; the journal keeps it with the reason. */
  | {
      readonly kind: "intentRefused";
      readonly intentId: number;
      readonly what: string;
      readonly message: string;
    }
  /** The under store has a name that is not valid in a path; it is skipped. */
  | { readonly kind: "ufsNameSkipped"; readonly ufsPath: string; readonly name: string }
  /**
   * Synchronizing metadata with a store failed, and cached metadata was served. Reported at most
   * once a minute.
   */
  | { readonly kind: "syncFailed"; readonly path: Path; readonly message: string }
  | { readonly kind: "mounted"; readonly path: Path; readonly ufsUri: string }
  | { readonly kind: "unmounted"; readonly path: Path }
  | { readonly kind: "mountUpdated"; readonly path: Path }
  /**
   * The TTL of a path ended, and its action was applied. Owner, group and mode are those before it.
   */
  | {
      readonly kind: "ttlExpired";
      readonly action: TtlAction;
      readonly path: Path;
      readonly owner: string;
      readonly group: string;
      readonly mode: number;
    }
  /** A delete has failed, since a newer file that it waits for is only on a silent worker. */
  | { readonly kind: "deleteBlocked"; readonly path: Path; readonly message: string }
  /** A TTL ended, but the path cannot be removed. It stays, and its TTL is cleared. */
  | { readonly kind: "ttlRefused"; readonly path: Path; readonly reason: string }
  /** A file was removed because its client disconnected long ago without completing it. */
  | { readonly kind: "abandonedRemoved"; readonly path: Path }
  /** Workers have blocks of files that the journal has forgotten. Their ids are not used again. */
  | { readonly kind: "idsSkipped"; readonly newestId: number; readonly nextContainerId: number }
  /** The journal was rewound, so old times to live remove nothing; an administrator ended that. */
  | { readonly kind: "suspended" | "resumed" }
  | { readonly kind: "backgroundFailed"; readonly what: string; readonly message: string };
