/**
 * Keeps a rename's precondition in a store that can only replace any file or none.
 * @module
 */
import { RockpoolError } from "../base/common/errors.ts";
import type { Confirm, UfsMoving } from "./under_file_system.ts";
import type { StoreVersion } from "./version.ts";

/**
 * @param hasAnyOf looks at the target; null when its name is free
 * @returns whether to replace the target, and what to call right before that
 */
export async function checkedReplace(
  path: string,
  { replaces = false, confirm }: UfsMoving,
  hasAnyOf: (versions: readonly StoreVersion[]) => Promise<boolean | null>,
): Promise<{ readonly replaces: boolean; readonly recheck: Confirm | undefined }> {
  if (typeof replaces === "boolean") return { replaces, recheck: confirm };
  if (replaces.length === 0 || (await hasAnyOf(replaces)) !== true)
    return { replaces: false, recheck: confirm };
  const recheck = async () => {
    await confirm?.();
    if ((await hasAnyOf(replaces)) === false)
      throw new RockpoolError(
        "ALREADY_EXISTS",
        `Others have just written ${path}, which stays as it is`,
        "Move one of the two files away",
      );
    await confirm?.();
  };
  return { replaces: true, recheck };
}
