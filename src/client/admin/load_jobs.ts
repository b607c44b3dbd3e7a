/**
 * Load jobs: workers fetch all files below a path in the background, directed by the masters.
 * @module
 */
import { parsePath } from "../../base/common/path.ts";
import {
  FileSystemMasterClientService,
  JobProgressReportFormat,
} from "../../network/proto/gen/file_system_master.ts";
import type { CallOptions } from "../options.ts";
import type { MasterPort } from "../ports.ts";

const { methods } = FileSystemMasterClientService;

export type LoadJobOptions = CallOptions & {
  /** Limit for each worker; default: none. */
  readonly bytesPerSecond?: number;
  /** Checks for missing blocks once more after everything was loaded. */
  readonly isVerified?: boolean;
  /** Leaves the total size out of the job's reports, as in Alluxio. */
  readonly isPartialListing?: boolean;
};

export class LoadJobs {
  readonly #masters: MasterPort;

  constructor(masters: MasterPort) {
    this.#masters = masters;
  }

  /**
   * Starts a job. A running job for the same path gets the new options instead.
   * @returns the new job's id; null when a job was already running
   * @throws RockpoolError NOT_FOUND; PERMISSION_DENIED
   */
  async submit(path: string, options: LoadJobOptions = {}): Promise<string | null> {
    const { bytesPerSecond: bandwidth, isVerified: verify, isPartialListing } = options;
    const job = { path: parsePath(path), bandwidth, verify, partialListing: isPartialListing };
    const requestBody = new TextEncoder().encode(JSON.stringify(job));
    const signal = options.signal ?? null;
    const { jobId } = await this.#masters.unary(methods.submitJob, { requestBody }, signal);
    return jobId ?? null;
  }

  /** @returns false when no job runs for the path */
  async stop(path: string, options: CallOptions = {}): Promise<boolean> {
    const request = { jobDescription: { type: "load", path: parsePath(path) } };
    const answer = await this.#masters.unary(methods.StopJob, request, options.signal ?? null);
    return answer.jobStopped ?? false;
  }

  /**
   * Progress of a job, or its result within one day after its end, in Alluxio's format. @throws
   * RockpoolError NOT_FOUND
   */
  async progress(
    path: string,
    options: CallOptions & {
      readonly format?: "TEXT" | "JSON";
      readonly isVerbose?: boolean;
    } = {},
  ): Promise<string> {
    const { format = "TEXT", isVerbose: verbose = false, signal = null } = options;
    const request = {
      jobDescription: { type: "load", path: parsePath(path) },
      options: { format: JobProgressReportFormat[format], verbose },
    };
    const answer = await this.#masters.unary(methods.GetJobProgress, request, signal);
    return answer.progressReport ?? "";
  }
}
