/**
 * Merges two listings that are in key order.
 * @module
 */
import { compareKeys, type Listed } from "./key_order.ts";

export type Pages = AsyncGenerator<readonly Listed[]>;

/** Empty only at the end. */
async function nextOf(pages: Pages): Promise<readonly Listed[]> {
  for (let next = await pages.next(); next.done !== true; next = await pages.next())
    if (next.value.length > 0) return next.value;
  return [];
}

/** A common prefix that both have comes once. Each is read at most one page ahead. */
export async function* mergedPages(left: Pages, right: Pages): Pages {
  const sides = [left, right].map((pages) => ({ pages, rest: [] as readonly Listed[] }));
  try {
    for (;;) {
      for (const side of sides) if (side.rest.length === 0) side.rest = await nextOf(side.pages);
      const [limit] = sides.flatMap(({ rest }) => rest.at(-1)?.key ?? []).sort(compareKeys);
      if (limit === undefined) return;
      const isDue = ({ key }: Listed) => compareKeys(key, limit) <= 0;
      yield sides
        .flatMap(({ rest }) => rest.filter(isDue))
        .sort((a, b) => compareKeys(a.key, b.key))
        .filter(({ key }, at, all) => key !== all[at - 1]?.key);
      for (const side of sides) side.rest = side.rest.filter((one) => !isDue(one));
    }
  } finally {
    await Promise.all([left.return(undefined), right.return(undefined)]);
  }
}
