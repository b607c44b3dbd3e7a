/**
 * Stands between the kernel and a mount's files, and records requests while the profile file is
 * open.
 * @module
 */
import { posix } from "node:path";
import { getSystemErrorName } from "node:util";
import { BoundedMap } from "../../../base/common/bounded_map.ts";
import { lengthOfAll } from "../../../data_plane/payload.ts";
import { callTracer } from "../../../network/rpc/call_trace.ts";
import { processOf } from "../host/processes.ts";
import type { FuseRequest } from "../kernel/request.ts";
import type { Answer, MountedFiles } from "../mounted_files.ts";
import { NodeTrace } from "./node_trace.ts";
import { isForProfile, ProfileFile } from "./profile_file.ts";

const NODES_MAX = 16_384;
const THREADS_MAX = 1024;

type Files = Pick<MountedFiles, "answer" | "pathOf">;

function resultOf({ operation }: FuseRequest, { header, pieces = [] }: Answer) {
  const status = new DataView(header.buffer, header.byteOffset).getInt32(4, true);
  if (status < 0) return { bytes: 0, error: getSystemErrorName(status) };
  const data: readonly { readonly length: number }[] =
    operation.kind === "write" ? [operation.data] : operation.kind === "read" ? pieces : [];
  return { bytes: lengthOfAll(data), error: null };
}

export class Profiler {
  readonly #files: Files;
  readonly #file = new ProfileFile();
  readonly #traces = new BoundedMap<number, NodeTrace>(NODES_MAX);
  readonly #processes = new BoundedMap<number, ReturnType<typeof processOf>>(THREADS_MAX);

  constructor(files: Files) {
    this.#files = files;
  }

  /** As `MountedFiles.answer`. */
  answer(request: FuseRequest): Promise<Answer | null> {
    if (isForProfile(request)) return Promise.resolve(this.#answerReader(request));
    // Python sends an ioctl with each open. Its refusal would look like a fault.
    const isRecorded = this.#file.isWatching(request.uid) && request.operation.kind !== "unknown";
    return isRecorded ? this.#record(request) : this.#files.answer(request);
  }

  #answerReader(request: FuseRequest): Answer {
    const header = this.#file.answer(request);
    this.#processes.clear(); // a process may run another program by now
    if (!this.#file.isOpen) {
      callTracer.disable();
      this.#traces.clear();
    }
    return { header };
  }

  async #record(request: FuseRequest): Promise<Answer | null> {
    const { node, uid, pid, operation } = request;
    const caller = this.#processes.get(pid) ?? processOf(pid);
    this.#processes.set(pid, caller);
    const trace = this.#traces.get(node) ?? new NodeTrace(() => performance.now());
    this.#traces.set(node, trace);
    const child = "name" in operation && !operation.kind.endsWith("Xattr") ? operation.name : "";
    const path = posix.join(this.#files.pathOf(node) ?? "?", child);
    const atMs = Date.now();
    const end = trace.beginRequest();
    const answer = await callTracer.run(trace, () => this.#files.answer(request));
    const times = end();
    if (answer === null) return null;
    const result = resultOf(request, answer);
    this.#file.publish({
      atMs,
      operation: operation.kind,
      path,
      uid,
      ...caller,
      ...result,
      ...times,
    });
    return answer;
  }
}
