/**
 * The documentation as a test: links lead to files and headings that exist, and so do the paths of
 * sources that are named; generated pages are up to date. `npm run docs` writes them anew: commands,
 * properties, and the figures that come from bench/results/readme.
 * @module
 */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { test } from "node:test";
import { FIGURE_PAGES, withFigures, writeFigures } from "../bench/readme/figures.ts";
import { LOCAL_USAGE } from "../src/tools/local/commands.ts";
import { OLD_WORDS } from "../src/tools/shell/command_groups.ts";
import { allCommands } from "../src/tools/shell/shell_fixture.ts";
import { propertiesPage } from "./properties_page.ts";

/** Not in the repository. */
const MADE_BY_RUNS = ["test/fuzz/findings/"];
const COMMANDS_PAGE = "docs/reference/commands.md";
const PROPERTIES_PAGE = "docs/reference/properties.md";
const IS_WRITING = process.env["ROCKPOOL_WRITE_DOCS"] === "1";
/** `[text](target)`, with no blank in the target. */
const LINK = /\]\(([^)\s]+)\)/g;
/** Not behind another folder, a URL or a variable. */
const SOURCE_PATH = /(?<![\w./$}-])(?:src|test|scripts)\/[\w./*-]*/g;

type Page = { readonly path: string; readonly text: string };

const markdown = (folder: string, isDeep: boolean) =>
  readdirSync(folder, { recursive: isDeep, encoding: "utf8" })
    .filter((name) => name.endsWith(".md"))
    .map((name) => join(folder, name));

function pages(): readonly Page[] {
  const paths = [...markdown(".", false), ...markdown("docs", true), "workers-runtime/README.md"];
  return paths.map((path) => ({ path, text: readFileSync(path, "utf8") }));
}

const withoutCode = (text: string) => text.replace(/^ *```[\s\S]*?^ *```$/gm, "");

/** The anchors of a page's headings, as GitHub makes them. */
function anchorsOf(text: string): ReadonlySet<string> {
  const found = new Set<string>();
  for (const [, heading = ""] of withoutCode(text).matchAll(/^#{1,6} (.+)$/gm)) {
    const words = heading.replace(/\[([^\]]*)\]\([^)]*\)/g, "$1").toLowerCase();
    const anchor = words.replace(/[^\p{L}\p{N} _-]/gu, "").replaceAll(" ", "-");
    let name = anchor;
    for (let copy = 1; found.has(name); copy += 1) name = `${anchor}-${copy}`;
    found.add(name);
  }
  return found;
}

// First, since the other tests read this page.
test("the page of properties has what their declarations say", () => {
  const wanted = propertiesPage();
  if (IS_WRITING) writeFileSync(PROPERTIES_PAGE, wanted);
  assert.ok(
    readFileSync(PROPERTIES_PAGE, "utf8") === wanted,
    `${PROPERTIES_PAGE} is generated from src/base/conf, and out of date: run \`npm run docs\``,
  );
});

test("links between pages lead to files and headings", () => {
  const broken: string[] = [];
  for (const { path, text } of pages())
    for (const [, target = ""] of withoutCode(text).matchAll(LINK)) {
      if (/^[a-z]+:/.test(target)) continue;
      const [file = "", anchor] = target.split("#");
      const to = file === "" ? path : join(dirname(path), file);
      const isFound =
        existsSync(to) && (anchor === undefined || anchorsOf(readFileSync(to, "utf8")).has(anchor));
      if (!isFound) broken.push(`${path}: ${target}`);
    }
  assert.deepEqual(broken, []);
});

/** A file or folder, or how a file's name begins, as the scripts that run tests take it. */
function isThere(path: string): boolean {
  if (existsSync(path) || MADE_BY_RUNS.includes(path)) return true;
  const folder = dirname(path);
  return (
    existsSync(folder) && readdirSync(folder).some((name) => name.startsWith(`${basename(path)}.`))
  );
}

test("paths of sources that pages name exist", () => {
  const missing: string[] = [];
  for (const { path, text } of pages()) {
    if (path.startsWith("workers-runtime/")) continue;
    for (const [named] of text.matchAll(SOURCE_PATH)) {
      // For a pattern, only the folder must exist.
      const [plain = ""] = named.replace(/[.-]+$/, "").split(/[^/]*\*/);
      if (!isThere(plain)) missing.push(`${path}: ${named}`);
    }
  }
  assert.deepEqual(missing, []);
});

test("the figures of the README's bench are those of its results", () => {
  if (IS_WRITING) writeFigures();
  for (const path of FIGURE_PAGES) {
    const text = readFileSync(path, "utf8");
    assert.match(text, /<!-- figures \w+ -->/);
    assert.equal(text, withFigures(text));
  }
});

const cell = (text: string) => text.replaceAll("|", "\\|").replaceAll("\n", " ");

async function commandsPage(): Promise<string> {
  const commands = await allCommands();
  const lines = [
    "# Commands",
    "",
    "`bin/rockpool` and `bin/alluxio` are the same program. `bin/rockpool help GROUP COMMAND` prints",
    "options, exit codes and examples of a command. See also the",
    "[rules for all commands](compatibility.md#commands) and the [exit codes](exit_codes.md).",
    "",
    "This page is generated: `npm run docs`.",
  ];
  for (const group of new Set(commands.map((one) => one.group))) {
    lines.push("", `## ${group}`, "", "| command | does |", "|---|---|");
    for (const { name, command } of commands.filter((one) => one.group === group))
      lines.push(`| \`${cell(`${name} ${command.usage}`.trim())}\` | ${cell(command.summary)} |`);
  }
  lines.push("", "## local", "", "```", LOCAL_USAGE.trim(), "```");
  lines.push("", "## Other spellings", "", "| typed | means |", "|---|---|");
  for (const [old, words] of Object.entries(OLD_WORDS))
    lines.push(`| \`${old}\` | \`${words.join(" ")}\` |`);
  return `${lines.join("\n")}\n`;
}

test("the page of commands has every command with its usage", async () => {
  const wanted = await commandsPage();
  if (IS_WRITING) writeFileSync(COMMANDS_PAGE, wanted);
  const there = readFileSync(COMMANDS_PAGE, "utf8");
  const firstCells = wanted.split("\n").map((line) => line.split(" | ")[0] ?? "");
  assert.deepEqual(
    firstCells.filter((start) => start.startsWith("| `") && !there.includes(start)),
    [],
    `${COMMANDS_PAGE} is out of date: run \`npm run docs\``,
  );
});
