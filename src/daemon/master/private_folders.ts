/**
 * Keeps the accounts of a host from reading journal and metadata from disk.
 * @module
 */
import { makePrivate } from "../../base/world/folders.ts";
import type { DaemonContext } from "../daemon.ts";

export function protectFolder({ telemetry }: DaemonContext, folder: string): void {
  if (makePrivate(folder)) return;
  telemetry.logger.log("warn", "main", "other accounts of this host can read a private folder", {
    folder,
    remedy: "Give the folder to the user of this process, or run chmod o= on it",
  });
}
