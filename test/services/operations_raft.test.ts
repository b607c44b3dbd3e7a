/**
 * The suite of operations.ts, with the embedded journal.
 * @module
 */

import { operations } from "./operations.ts";

operations({ name: "with the embedded journal", missing: null });
