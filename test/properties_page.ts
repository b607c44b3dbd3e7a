/**
 * Renders docs/reference/properties.md from the tables in src/base/conf.
 * @module
 */
import { isDynamic } from "../src/base/conf/dynamic_keys.ts";
import type { KeySpec } from "../src/base/conf/key_spec.ts";
import { defaultTextOf, KEY_TABLES } from "../src/base/conf/keys.ts";
import {
  REFUSED_VALUES,
  supportOf,
  UNTYPED_PROPERTIES,
} from "../src/base/conf/property_support.ts";
import { REASONS_WITHOUT_EFFECT } from "../src/base/conf/without_effect.ts";

const INTRODUCTION = `# Properties

[Configure](../guide/configure.md) explains where values come from and which source wins.
\`rockpool conf get\` prints the values in force, each with its source. For an unknown name, Rockpool
reports the nearest known one.

- Durations are written as \`500ms\`, \`10s\` or \`5min\`, and sizes as \`512B\`, \`64MB\` or \`1GB\`.
- *Dynamic*: \`fsadmin updateConf\` changes it on running masters, if
  \`alluxio.conf.dynamic.update.enabled\` is set.
- *Refused*: no process starts with such a value, because ignoring it would be dangerous.
- Masters hand their \`alluxio.user.*\` properties to clients as defaults, and these are dynamic.
  Those that are marked *Java only*, or not listed, matter only to Alluxio's clients.

This page is generated from \`src/base/conf\` by \`npm run docs\`.`;

const WITHOUT_EFFECT = `## Alluxio's properties without effect

These are accepted, so that a site file can be kept. The log names them at the start, and so does
\`rockpool init validate --type conf\`. \`*\` matches any text, except in names that are listed above.
The first matching row counts.`;

const code = (text: string) => `\`${text}\``;

function table(heads: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) =>
    `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
  return [line(heads), `|${"---|".repeat(heads.length)}`, ...rows.map(line)].join("\n");
}

function meaningOf({ key, doc, type, aliases }: KeySpec<unknown>): string {
  const refused = REFUSED_VALUES.get(key);
  return [
    doc,
    type.name === "ENUM" && `Values: ${type.expected.replace(/^one of /, "")}`,
    aliases.length > 0 && `Also called ${aliases.map(code).join(", ")}`,
    supportOf(key).kind === "handed" && "*Java only*",
    isDynamic(key) && !key.startsWith("alluxio.user.") && "*Dynamic*",
    refused !== undefined && `*Refused*: ${refused}`,
  ]
    .filter(Boolean)
    .join(". ");
}

function section(title: string, rows: readonly { key: string; doc: string }[]): string {
  const cells = rows.map(({ key, doc }) => {
    const text = defaultTextOf(key);
    return [code(key), text ? code(text) : "–", doc];
  });
  return `## ${title}\n\n${table(["property", "default", "meaning"], cells)}`;
}

export function propertiesPage(): string {
  const typed = Object.entries(KEY_TABLES).map(([title, specs]) =>
    section(
      title,
      specs
        .filter(({ key }) => supportOf(key).kind !== "withoutEffect")
        .map((spec) => ({ key: spec.key, doc: meaningOf(spec) })),
    ),
  );
  const ignored = REASONS_WITHOUT_EFFECT.map(({ names, why }) => [
    names.trim().split(/\s+/).map(code).join(", "),
    why,
  ]);
  const parts = [
    INTRODUCTION,
    ...typed,
    section("Names with variable parts, and others", UNTYPED_PROPERTIES),
    WITHOUT_EFFECT,
    table(["properties", "reason"], ignored),
  ];
  return `${parts.join("\n\n")}\n`;
}
