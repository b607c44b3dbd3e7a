/**
 * Admission for servers in tests of other parts.
 * @module
 */
import type { Admission } from "./admission.ts";
import type { Proof } from "./service.ts";

/** Admits every caller with this proof. */
export const admitAs = (proof: Proof): Admission => ({
  secretOf: async () => null,
  verify: async () => ({ proof }),
  verifyAnonymous: () => proof,
  isUpgrading: () => false,
});
