/**
 * The simulator's planted bugs fit today's sources. One that does not fails only when it is built.
 * @module
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

type Piece = { readonly file: string; readonly find: string };
type PlantedBug = Piece & { readonly name: string; readonly also?: readonly Piece[] };

const embedded = await import("../scripts/planted_bugs.mjs" as string);
const shared = await import("../scripts/planted_shared_bugs.mjs" as string);
const system = await import("../scripts/planted_system_bugs.mjs" as string);
const blind = await import("../scripts/planted_blind_bugs.mjs" as string);

test("what a planted bug replaces stands in its source exactly once", () => {
  const bugs: readonly PlantedBug[] = [embedded, shared, system, blind].flatMap(
    (list) => list.PLANTED_BUGS ?? list.BLIND_BUGS,
  );
  const fits = ({ file, find }: Piece) => readFileSync(file, "utf8").split(find).length === 2;
  const outdated = bugs.filter((bug) => ![bug, ...(bug.also ?? [])].every(fits));
  assert.deepEqual(
    outdated.map(({ name }) => name),
    [],
  );
});
