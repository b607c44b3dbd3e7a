/**
 * The two ways of reading /dev/fuse, as their device sees them: device_reads.ts, and its fallback
 * blocking_reads.ts.
 * @module
 */

export type DeviceHandlers = {
  /** Gets one whole request, in memory that is reused unless the pool keeps it. */
  readonly onMessage: (message: Buffer) => void;
  /** For a read that fails, as at the end of the mount. No further one follows. */
  readonly onError: (error: Error) => void;
};

export interface DeviceReads {
  readonly isOpen: boolean;
  /** Whether another thread may still pass on requests, also after `pause`. */
  readonly isOnThread: boolean;
  pause(): void;
  resume(): void;
}
