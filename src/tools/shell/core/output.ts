/**
 * Output for users and programs: `--format text|json|yaml`.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import { visibleLines } from "../../../base/common/visible.ts";
import type { FlagSpec, ParsedArguments } from "./arguments.ts";
import type { Session } from "./session.ts";

export type Json =
  | null
  | string
  | number
  | boolean
  | readonly Json[]
  | { readonly [key: string]: Json };

export const FORMAT: FlagSpec = {
  names: ["format"],
  value: "text|json|yaml",
  help: "the default is text",
};

/** Block style with strings quoted as in JSON, which every YAML parser accepts. */
export function toYaml(value: Json, indent = ""): string {
  if (Array.isArray(value)) {
    if (value.length === 0) return " []";
    const items = value.map((item: Json) => `${indent}-${toYaml(item, `${indent}  `)}`);
    return `\n${items.join("\n")}`;
  }
  if (typeof value === "object" && value !== null) {
    const fields = Object.entries(value);
    if (fields.length === 0) return " {}";
    return `\n${fields.map(([key, item]) => `${indent}${yamlKey(key)}:${toYaml(item, `${indent}  `)}`).join("\n")}`;
  }
  return ` ${typeof value === "string" ? JSON.stringify(value) : String(value)}`;
}

function yamlKey(key: string): string {
  return /^[A-Za-z_][\w.-]*$/.test(key) ? key : JSON.stringify(key);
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
  if (format === "yaml") return show(toYaml(json()).trimStart());
  const text = lines().map((line) => (console.isTerminal ? line.replaceAll("\n", "\\n") : line));
  return show(text.join("\n"));
}
