/**
 * A version of a file in an under store, as the namespace knows it. Pure.
 * @module
 */

import { list, struct, text, uint } from "../../base/common/codec.ts";
import type { StoreVersion } from "../../ufs/version.ts";

const storeVersion = struct({ ufsFingerprint: text, lengthBytes: uint });

export type { StoreVersion };
export const storeVersions = list(storeVersion);
export const NO_VERSIONS: readonly StoreVersion[] = [];
