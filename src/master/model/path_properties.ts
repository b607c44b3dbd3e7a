/**
 * Looks up the properties that `fsadmin pathConf` has set.
 * @module
 */
import { type Path, parentOf, ROOT_PATH } from "../../base/common/path.ts";

type Properties = readonly { readonly name: string; readonly value: string }[];

/** The value that is set at a path, or else nearest above it. */
export function propertyAt(
  configured: ReadonlyMap<string, Properties>,
  path: Path,
  key: string,
): string | null {
  if (configured.size === 0) return null;
  for (let at = path; ; at = parentOf(at)) {
    const own = configured.get(at)?.find(({ name }) => name === key);
    if (own !== undefined || at === ROOT_PATH) return own?.value ?? null;
  }
}
