/**
 * Creates a file on the masters. Those without write leases take a staged file for a plain one.
 * @module
 */
import { hasReason, isRockpoolError } from "../../base/common/errors.ts";
import { needsLeases } from "../../base/common/written_file_error.ts";
import type { ClientContext } from "../context.ts";
import type { CreatedFile, CreateFileOptions } from "../master_options.ts";
import type { Signal } from "../ports.ts";

export async function openForWriting(
  { master, timeouts }: ClientContext,
  path: string,
  options: CreateFileOptions,
  signal: Signal,
): Promise<CreatedFile> {
  const creation = master.createFile(path, options, signal, timeouts.settleMs);
  if (!options.isStaged) return creation;
  const created = await creation.catch((error: unknown) => {
    const metFile = isRockpoolError(error, "ALREADY_EXISTS") && !hasReason(error, "IS_DIRECTORY");
    throw metFile ? needsLeases(path) : error;
  });
  if (created.lease !== null) return created;
  await master.removeIncomplete(created.status, null);
  throw needsLeases(path);
}
