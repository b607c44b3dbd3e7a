/**
 * The error for the path of a file that a waiting rename has set aside (migration/).
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";

export class SetAsideError extends RockpoolError {
  constructor(id: InodeId) {
    super("UNAVAILABLE", `File ${id} is being replaced`, "Ask again");
  }
}
