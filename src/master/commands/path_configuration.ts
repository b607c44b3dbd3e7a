/**
 * Commands that set and remove properties that clients use as defaults below a path.
 *
 * Pure. The leader has already checked names and values of the properties. This code only limits
 * the size of the table.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { CONFIGURED_PATH_BYTES_MAX } from "../../base/common/limits.ts";
import { byteLengthOf } from "../../base/common/path.ts";
import type { CommandOf } from "../model/command.ts";
import { pathConfigurationRow } from "../model/inode.ts";
import { pathConfigurationKey } from "../model/row_keys.ts";
import { type ChangeContext, type CheckContext, NOTHING, type Outcome } from "./context.ts";

/** Limits, since clients fetch the whole table when they start. */
const PATHS_MAX = 1000;
const PROPERTIES_MAX = 200;

/** @throws RockpoolError RESOURCE_EXHAUSTED */
export function checkPathConfiguration(
  { view }: CheckContext,
  { path, properties }: CommandOf<"setPathConfiguration">,
): void {
  const pathBytes = byteLengthOf(path);
  if (pathBytes > CONFIGURED_PATH_BYTES_MAX)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `A path of ${pathBytes} bytes cannot have properties of its own (${CONFIGURED_PATH_BYTES_MAX} at most)`,
      "Set them for a directory further up",
    );
  const known = view.pathConfiguration(path)?.properties ?? [];
  const names = new Set([...known, ...properties].map(({ name }) => name));
  const refuse = (text: string) =>
    new RockpoolError("RESOURCE_EXHAUSTED", text, "Remove some with `fsadmin pathConf remove`");
  if (names.size > PROPERTIES_MAX)
    throw refuse(`${path} would have ${names.size} properties, and may have ${PROPERTIES_MAX}`);
  if (known.length === 0 && view.pathConfigurations().size >= PATHS_MAX)
    throw refuse(`${PATHS_MAX} paths have properties already`);
}

export function setPathConfiguration(
  { editor }: ChangeContext,
  { path, properties }: CommandOf<"setPathConfiguration">,
): Outcome {
  const known = editor.view.pathConfiguration(path)?.properties ?? [];
  const merged = new Map([...known, ...properties].map(({ name, value }) => [name, value]));
  put(editor, path, merged);
  return NOTHING;
}

export function removePathConfiguration(
  { editor }: ChangeContext,
  { path, names }: CommandOf<"removePathConfiguration">,
): Outcome {
  const known = editor.view.pathConfiguration(path)?.properties ?? [];
  if (known.length === 0) return NOTHING;
  const kept = known.filter(({ name }) => names.length > 0 && !names.includes(name));
  put(editor, path, new Map(kept.map(({ name, value }) => [name, value])));
  return NOTHING;
}

function put(
  { transaction }: ChangeContext["editor"],
  path: string,
  byName: ReadonlyMap<string, string>,
): void {
  const key = pathConfigurationKey(path);
  const properties = [...byName]
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([name, value]) => ({ name, value }));
  if (properties.length === 0) transaction.remove(key);
  else transaction.put(key, pathConfigurationRow.encode({ properties }));
}
