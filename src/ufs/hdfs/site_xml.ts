/**
 * Reads the XML of Hadoop's site files into a tree of elements. Pure.
 *
 * Such files have only elements, attributes, text, CDATA, comments and XML's predefined entities,
 * so no library is needed. Entities that a DOCTYPE declares are not replaced, and nothing is
 * fetched from other places.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";

export type Element = {
  readonly name: string;
  readonly attributes: ReadonlyMap<string, string>;
  readonly children: Element[];
  /** Text directly in the element, not in its children. */
  text: string;
};

const ENTITIES: Readonly<Record<string, string>> = {
  amp: "&",
  lt: "<",
  gt: ">",
  quot: '"',
  apos: "'",
};
const TOKEN =
  /<!--[\s\S]*?-->|<!\[CDATA\[([\s\S]*?)\]\]>|<\?[\s\S]*?\?>|<!DOCTYPE(?:[^[>]|\[[\s\S]*?\]\s*(?=>))*>|<\/([^\s<>]+)\s*>|<([^\s<>/!?]+)((?:\s+[^\s=<>/]+\s*=\s*(?:"[^"<]*"|'[^'<]*'))*)\s*(\/?)>|[^<]+/y;
const ATTRIBUTE = /([^\s=]+)\s*=\s*(?:"([^"]*)"|'([^']*)')/g;

function wrong(xml: string, at: number, what: string): RockpoolError {
  const line = xml.slice(0, at).split("\n").length;
  return new RockpoolError("INVALID_ARGUMENT", `line ${line}: ${what}`, "Correct the file");
}

export function unescaped(text: string): string {
  return text.replace(/&(?:#(\d+)|#x([\da-f]+)|(\w+));/gi, (whole, decimal, hex, name) => {
    if (name !== undefined) return ENTITIES[String(name)] ?? whole;
    const code = decimal === undefined ? Number.parseInt(hex, 16) : Number(decimal);
    return code <= 0x10ffff ? String.fromCodePoint(code) : whole;
  });
}

/**
 * @returns the outermost element @throws RockpoolError INVALID_ARGUMENT with the line, when the
 * text is not such XML
 */
export function parseXml(xml: string): Element {
  const top: Element = { name: "", attributes: new Map(), children: [], text: "" };
  const open = [top];
  for (let at = xml.startsWith("\ufeff") ? 1 : 0; at < xml.length; at = TOKEN.lastIndex) {
    TOKEN.lastIndex = at;
    const match = TOKEN.exec(xml);
    const inner = open[open.length - 1] ?? top;
    if (match === null) throw wrong(xml, at, `"${xml.slice(at, at + 20)}" is not understood`);
    const [whole, data, ended, begun, attributes = "", slash] = match;
    if (data !== undefined) inner.text += data;
    else if (ended !== undefined) {
      if (open.length === 1 || ended !== inner.name)
        throw wrong(xml, at, `</${ended}> ends ${inner.name === "" ? "nothing" : inner.name}`);
      open.pop();
    } else if (begun !== undefined) {
      const pairs = [...attributes.matchAll(ATTRIBUTE)].map(
        ([, name = "", double, single]) => [name, unescaped(double ?? single ?? "")] as const,
      );
      const element = { name: begun, attributes: new Map(pairs), children: [], text: "" };
      inner.children.push(element);
      if (slash !== "/") open.push(element);
    } else if (!whole.startsWith("<")) inner.text += unescaped(whole);
  }
  const unclosed = open[1];
  if (unclosed !== undefined) throw wrong(xml, xml.length, `<${unclosed.name}> has no end`);
  const [root] = top.children;
  if (root === undefined) throw wrong(xml, 0, "there is no element in it");
  return root;
}
