/**
 * What each path has held over time, and hence which answers about it are recent enough.
 * @module
 */
import { ABSENT, type Content } from "../contract/content.ts";

type Period = { readonly content: Content; untilMs: number };

export class Timelines {
  readonly #periods = new Map<string, Period[]>();

  #periodsOf(path: string): Period[] {
    const periods = this.#periods.get(path) ?? [{ content: ABSENT, untilMs: Infinity }];
    this.#periods.set(path, periods);
    return periods;
  }

  /** An external change, which the cluster may see late. */
  change(path: string, content: Content): void {
    const periods = this.#periodsOf(path);
    for (const period of periods) period.untilMs = Math.min(period.untilMs, performance.now());
    periods.push({ content, untilMs: Infinity });
  }

  /** The cluster knows this content, so no later call may show an earlier one. */
  confirm(path: string, content = this.current(path)): void {
    this.#periods.set(path, [{ content, untilMs: Infinity }]);
  }

  current(path: string): Content {
    return this.#periodsOf(path).at(-1)?.content ?? ABSENT;
  }

  since(path: string, sinceMs: number): Content[] {
    return this.#periodsOf(path).flatMap(({ content, untilMs }) =>
      untilMs >= sinceMs ? content : [],
    );
  }
}
