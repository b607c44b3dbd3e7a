/**
 * Removes the hidden files that a killed process was writing into local stores, and logs them.
 * @module
 */
import type { TemporaryFiles } from "../../ufs/temporary_files.ts";
import type { DaemonContext } from "../daemon.ts";

/** Callers do not wait for it, since a store may hang. */
export async function removeLeftovers(
  { telemetry: { logger } }: DaemonContext,
  source: "main" | "worker",
  temporaries: TemporaryFiles,
): Promise<void> {
  const { removed, failures } = await temporaries.removeLeftovers();
  if (removed.length > 0)
    logger.log("info", source, "removed unfinished files of the under store", { removed });
  if (failures.length > 0)
    logger.log("warn", source, "cannot remove unfinished files", { failures });
}
