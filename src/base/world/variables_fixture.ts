/**
 * Environment variables for tests. Many test files run in one process.
 * @module
 */
import type { TestContext } from "node:test";

/** Sets a variable until the test ends. */
export function setVariable(t: TestContext, name: string, value: string): void {
  const before = process.env[name];
  process.env[name] = value;
  t.after(() => {
    if (before === undefined) delete process.env[name];
    else process.env[name] = before;
  });
}
