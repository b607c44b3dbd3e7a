/**
 * Methods of FileSystemMasterClientService for load jobs.
 *
 * The request contains bytes. Alluxio's client sends a serialized Java object of its class
 * LoadJobRequest, with options as a protobuf message. Our client sends the same as JSON: `{"path",
 * "bandwidth"?, "verify"?, "partialListing"?}`.
 * @module
 */
import { DecodeError } from "../../base/common/bytes.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import { type Path, parsePath } from "../../base/common/path.ts";
import {
  FileSystemMasterClientService,
  type JobDescription,
  JobProgressReportFormat,
  LoadJobPOptions,
} from "../../network/proto/gen/file_system_master.ts";
import { type JavaObject, readJavaObject } from "../../network/rpc/java_object.ts";
import type { LoadRequest } from "../leader/replication/load_jobs.ts";
import { callOf, leaderChange, leaderUnary, type MasterServicePorts } from "./ports.ts";

const { methods } = FileSystemMasterClientService;
const JAVA_FIRST_BYTE = 0xac;
/**
 * Enough for a path of 4 KiB and some hundred bytes. Longer requests could occupy the leader for
 * seconds.
 */
const REQUEST_BYTES_MAX = 16_384;
const LOAD_REQUEST = "alluxio.job.LoadJobRequest";

function invalid(message: string): RockpoolError {
  return new RockpoolError("INVALID_ARGUMENT", message, "This version runs load jobs only");
}

function requestOf(path: string, options: Partial<LoadJobPOptions>): LoadRequest {
  const { bandwidth, verify = false, partialListing = false } = options;
  if (bandwidth !== undefined && !(Number.isSafeInteger(bandwidth) && bandwidth > 0))
    throw invalid(`The bandwidth is ${bandwidth} bytes a second, and must be more than 0`);
  if (typeof verify !== "boolean" || typeof partialListing !== "boolean")
    throw invalid("An option that is true or false is neither");
  return {
    path: parsePath(path),
    bytesPerSecond: bandwidth ?? null,
    isVerified: verify,
    isPartialListing: partialListing,
  };
}

function requestOfJava({ className, fields }: JavaObject): LoadRequest {
  const path = fields.get("mPath");
  const options = fields.get("mOptions");
  if (className !== LOAD_REQUEST || typeof path !== "string")
    throw invalid(`Jobs of the class ${className} are not supported by this version of Rockpool`);
  const isObject = options !== null && typeof options === "object" && "className" in options;
  const message = isObject ? options.fields.get("asBytes") : undefined;
  return requestOf(path, message instanceof Uint8Array ? LoadJobPOptions.decode(message) : {});
}

/** @throws RockpoolError INVALID_ARGUMENT */
export function loadRequestOf(body: Uint8Array): LoadRequest {
  if (body.length > REQUEST_BYTES_MAX) throw invalid("The request is too large");
  try {
    if (body[0] === JAVA_FIRST_BYTE) return requestOfJava(readJavaObject(body));
    const { path, ...options } = JSON.parse(new TextDecoder().decode(body)) ?? {};
    if (typeof path === "string") return requestOf(path, options);
  } catch (error) {
    if (!(error instanceof DecodeError || error instanceof SyntaxError)) throw error;
  }
  throw invalid("The request describes no job");
}

function pathOf({ type, path = "" }: Partial<JobDescription> = {}): Path {
  if (type !== "load") throw invalid(`There are no jobs of the type ${type}`);
  return parsePath(path);
}

export function jobMethods(ports: MasterServicePorts) {
  const { loadJobs } = ports;
  return [
    leaderChange(ports, methods.submitJob, async ({ requestBody }, context) => {
      const request = loadRequestOf(requestBody ?? new Uint8Array(0));
      const jobId = await loadJobs.submit(await callOf(ports, context), request);
      return jobId === null ? {} : { jobId };
    }),
    leaderChange(ports, methods.StopJob, async ({ jobDescription }, context) => ({
      jobStopped: await loadJobs.stopJob(await callOf(ports, context), pathOf(jobDescription)),
    })),
    leaderUnary(ports, methods.GetJobProgress, async ({ jobDescription, options }, context) => {
      const format = options?.format ?? JobProgressReportFormat.TEXT;
      const progressReport = loadJobs.progress(
        await callOf(ports, context),
        pathOf(jobDescription),
        {
          format: format === JobProgressReportFormat.JSON ? "JSON" : "TEXT",
          isVerbose: options?.verbose ?? false,
        },
      );
      return { progressReport, format };
    }),
  ];
}
