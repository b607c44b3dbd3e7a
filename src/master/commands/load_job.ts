/**
 * The command that stores the state of a load job. Pure. The leader decides the state, since it
 * runs the job.
 * @module
 */
import type { KeyValueReader } from "../../base/kv/kv.ts";
import type { CommandOf } from "../model/command.ts";
import {
  isActive,
  LOAD_JOB_KEYS,
  type LoadJob,
  loadJobKey,
  loadJobRow,
} from "../model/load_job.ts";
import { type ChangeContext, NOTHING, type Outcome } from "./context.ts";

/** How long an ended job can be queried; same as the default of `alluxio.job.retention.time`. */
const KEPT_MS = 24 * 3_600_000;
/** Maximum number of ended jobs; every change of a job reads all of them. */
const ENDED_MAX = 100;

/** All jobs, in order of their ids. */
export function loadJobs(rows: KeyValueReader): LoadJob[] {
  return [...rows.range(LOAD_JOB_KEYS)].map(({ value }) => loadJobRow.decode(value));
}

export function putLoadJob(
  { editor, timeMs }: ChangeContext,
  { job }: CommandOf<"putLoadJob">,
): Outcome {
  const { transaction } = editor;
  const others = loadJobs(transaction).filter(({ id }) => id !== job.id);
  const ended = others
    .filter((other) => !isActive(other))
    .sort((one, other) => other.endedMs - one.endedMs);
  // Of ended jobs with the same path, only the newest is kept.
  for (const [at, { id, path, endedMs }] of ended.entries())
    if (path === job.path || at >= ENDED_MAX || endedMs < timeMs - KEPT_MS)
      transaction.remove(loadJobKey(id));
  transaction.put(loadJobKey(job.id), loadJobRow.encode(job));
  return NOTHING;
}
