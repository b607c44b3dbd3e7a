/**
 * Keeps the accounts of a host from reading journal and metadata from disk, past the login.
 * @module
 */
import { areLoginsRequired } from "../../base/conf/security_keys.ts";
import { makePrivate } from "../../base/world/folders.ts";
import type { DaemonContext } from "../daemon.ts";

export function protectFolder({ configuration, telemetry }: DaemonContext, folder: string): void {
  if (!areLoginsRequired(configuration) || makePrivate(folder)) return;
  telemetry.logger.log(
    "warn",
    "main",
    "other accounts of this host can read a folder without a login",
    {
      folder,
      remedy: "Give the folder to the user of this process, or run chmod o= on it",
    },
  );
}
