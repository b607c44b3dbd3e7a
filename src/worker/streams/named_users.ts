/**
 * Names the user of each read from a store, whose requests are shared fairly among users.
 * @module
 */
import { decorated } from "../../base/common/decorated.ts";
import { VIA_WORKER } from "../api/usage_meter.ts";
import type { DataAccess } from "./data_access.ts";

/** A client's login counts, whatever its request says. Another worker passes its client's on. */
export function namingUsers(access: DataAccess): DataAccess {
  return decorated(access, {
    async read(who, ...rest) {
      const ufs = await access.read(who, ...rest);
      return ufs === null || who.caller?.via === VIA_WORKER
        ? ufs
        : { ...ufs, user: who.caller?.user };
    },
  });
}
