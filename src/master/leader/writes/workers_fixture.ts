/**
 * For masters in tests that have no real workers. Such tests persist files through the queue.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import type { Workers } from "./uploaders.ts";

export const NO_WORKERS: Workers = {
  workers: () => [],
  control: { persistFile: () => Promise.reject(new RockpoolError("UNAVAILABLE", "No worker")) },
  health: { suspectStore: () => {}, cutOffMs: () => null },
};
