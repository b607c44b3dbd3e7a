/**
 * Output for users and programs: `--format text|json|yaml`.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import { visibleLines } from "../../../base/common/visible.ts";
import type { FlagSpec, ParsedArguments } from "./arguments.ts";
import type { Session } from "./session.ts";

export type Json =
  null | string | number | boolean | readonly Json[] | { readonly [key: string]: Json };

export const FORMAT: FlagSpec = {
  names: ["format"],
  value: "text|json|yaml",
  help: "the default is text",
};

/** Block style, without a final line end. Strings are quoted, so no parser converts them. */
export async function toYaml(value: Json): Promise<string> {
  const { dump } = await import("js-yaml");
  const style = { forceQuotes: true, quoteStyle: "double", lineWidth: -1, noRefs: true } as const;
  return dump(value, style).trimEnd();
}

/** @throws RockpoolError INVALID_ARGUMENT for an unknown format */
export function formatOf(given: Pick<ParsedArguments, "value">): "text" | "json" | "yaml" {
  const text = given.value("format") ?? "text";
  const found = (["text", "json", "yaml"] as const).find((one) => one === text.toLowerCase());
  if (found === undefined)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `Unknown format ${text}`,
      "--format takes text, json or yaml",
    );
  return found;
}

/**
 * Prints a report in the requested format. On a terminal, names in it can neither begin a line nor
 * change colours.
 */
export async function print(
  { console }: Pick<Session, "console">,
  given: Pick<ParsedArguments, "value">,
  lines: () => readonly string[],
  json: () => Json,
): Promise<void> {
  const format = formatOf(given);
  const show = (text: string) => console.out(`${console.isTerminal ? visibleLines(text) : text}\n`);
  if (format === "json") return show(JSON.stringify(json(), null, 2));
  if (format === "yaml") return show(await toYaml(json()));
  const text = lines().map((line) => (console.isTerminal ? line.replaceAll("\n", "\\n") : line));
  return show(text.join("\n"));
}
