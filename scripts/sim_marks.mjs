/**
 * Compares the marks in the sources (src/base/common/marks.ts) with those that seeds have reached.
 */
import { readdirSync, readFileSync } from "node:fs";

function marksInSources() {
  return readdirSync("src", { recursive: true })
    .filter((path) => path.endsWith(".ts") && !path.endsWith(".test.ts"))
    .flatMap((path) => [
      ...readFileSync(`src/${path}`, "utf8").matchAll(/(?<![.#\w])mark\("(.+?)"\)/g),
    ])
    .map(([, name]) => name);
}

/** Prints how many seeds have reached each mark. @returns the marks that none has reached */
export function reportMarks(results) {
  const names = marksInSources().sort();
  const countOf = (name) => results.filter(({ marks }) => marks?.includes(name)).length;
  console.log(`marks: ${names.map((name) => `${name} ${countOf(name)}`).join(", ")}`);
  return names.filter((name) => countOf(name) === 0);
}
