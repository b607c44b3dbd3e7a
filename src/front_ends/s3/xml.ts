/**
 * The little XML that S3 speaks: elements with text, in documents that are written and read as a
 * whole.
 *
 * The reader accepts no document types and no entities but the predefined ones, so that a document
 * cannot grow by being read.
 * @module
 */
import { S3Error } from "./errors.ts";

export const XML_HEAD = '<?xml version="1.0" encoding="UTF-8"?>\n';
const NAMESPACE = "http://s3.amazonaws.com/doc/2006-03-01/";
/** More than any document of S3 has. */
const DEPTH_MAX = 16;

/** The content of an element, already written. */
export class Markup {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** Null and undefined elements are left out; an array repeats its element. */
export type XmlValue =
  | string
  | number
  | boolean
  | null
  | undefined
  | Markup
  | { readonly [name: string]: XmlValue }
  | readonly XmlValue[];

const ESCAPED: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
};

/** By character code; "" for characters that stand for themselves. */
const REFERENCES = Array.from({ length: 0x80 }, (_, code) => {
  const isControl = (code < 0x20 && code !== 0x09 && code !== 0x0a) || code === 0x7f;
  return ESCAPED[String.fromCharCode(code)] ?? (isControl ? `&#x${code.toString(16)};` : "");
});

/**
 * Text for a document. Control characters that XML cannot contain become references, as S3 writes
 * them; clients that cannot read those ask for encoded keys.
 */
export function xmlText(text: string): string {
  let escaped = "";
  let from = 0;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code >= REFERENCES.length || REFERENCES[code] === "") continue;
    escaped += text.slice(from, at) + REFERENCES[code];
    from = at + 1;
  }
  return from === 0 ? text : escaped + text.slice(from);
}

export function elementOf(name: string, value: XmlValue): string {
  if (value === null || value === undefined) return "";
  if (typeof value === "string") return `<${name}>${xmlText(value)}</${name}>`;
  if (typeof value !== "object") return `<${name}>${value}</${name}>`;
  if (value instanceof Markup) return `<${name}>${value.text}</${name}>`;
  let text = "";
  if (isList(value)) {
    for (const one of value) text += elementOf(name, one);
    return text;
  }
  for (const child of Object.keys(value)) text += elementOf(child, value[child]);
  return `<${name}>${text}</${name}>`;
}

const isList = (value: object): value is readonly XmlValue[] => Array.isArray(value);

/** A whole document in S3's namespace. */
export function xmlDocument(root: string, content: { readonly [name: string]: XmlValue }): string {
  return `${XML_HEAD}${xmlRoot(root, content)}`;
}

/** The root element without the document's head. */
export function xmlRoot(root: string, content: { readonly [name: string]: XmlValue }): string {
  const inner = Object.entries(content).map(([name, value]) => elementOf(name, value));
  return `<${root} xmlns="${NAMESPACE}">${inner.join("")}</${root}>`;
}

/** Errors have no namespace. */
export function xmlError(content: { readonly [name: string]: XmlValue }): string {
  return elementOf("Error", content);
}

export type XmlElement = {
  readonly name: string;
  readonly children: readonly XmlElement[];
  readonly text: string;
};

const malformed = () => new S3Error("MalformedXML");

function unescaped(text: string): string {
  return text.replace(/&([^;&]*);?/g, (whole, name: string) => {
    const known = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" }[name];
    if (known !== undefined && whole.endsWith(";")) return known;
    const code = /^#(?:x([0-9a-f]{1,6})|(\d{1,7}))$/i.exec(name);
    const point = Number.parseInt(code?.[1] ?? code?.[2] ?? "", code?.[1] === undefined ? 10 : 16);
    if (!whole.endsWith(";") || !(point <= 0x10ffff)) throw malformed();
    return String.fromCodePoint(point);
  });
}

type Open = { readonly name: string; readonly children: XmlElement[]; text: string };

const TOKEN =
  /<\?[^?]*\?>|<!--[\s\S]*?-->|<!\[CDATA\[([\s\S]*?)\]\]>|<\/([^\s<>/]+)\s*>|<([^\s<>/!?]+)((?:\s+[^\s<>=/]+\s*=\s*(?:"[^"<]*"|'[^'<]*'))*)\s*(\/?)>|([^<]+)/y;

/** Reads a document. @throws S3Error MalformedXML */
export function parseXml(text: string): XmlElement {
  const document: Open = { name: "", children: [], text: "" };
  const stack: Open[] = [document];
  TOKEN.lastIndex = text.startsWith("\ufeff") ? 1 : 0;
  while (TOKEN.lastIndex < text.length) {
    const match = TOKEN.exec(text);
    if (match === null) throw malformed();
    const [, data, closed, opened, , isEmpty, plain] = match;
    const top = stack[stack.length - 1] as Open; // the document itself is never closed
    if (data !== undefined) top.text += data;
    else if (plain !== undefined) top.text += unescaped(plain);
    else if (closed !== undefined) {
      if (stack.length < 2 || closed !== top.name) throw malformed();
      stack.pop();
    } else if (opened !== undefined) {
      const element: Open = { name: opened, children: [], text: "" };
      top.children.push(element);
      if (isEmpty === "/") continue;
      if (stack.length > DEPTH_MAX) throw malformed();
      stack.push(element);
    }
  }
  const [root, ...others] = document.children;
  if (root === undefined || others.length > 0 || stack.length > 1 || document.text.trim() !== "")
    throw malformed();
  return root;
}

const localName = ({ name }: XmlElement) => name.slice(name.indexOf(":") + 1);

/** Reads a document whose root must have this name. @throws S3Error MalformedXML */
export function parseXmlAs(root: string, text: string): XmlElement {
  const element = parseXml(text);
  if (localName(element) !== root) throw malformed();
  return element;
}

export function childrenOf(element: XmlElement, name: string): readonly XmlElement[] {
  return element.children.filter((child) => localName(child) === name);
}

/** The text of the one child with this name; null when there is none. */
export function textOf(element: XmlElement, name: string): string | null {
  return childrenOf(element, name)[0]?.text ?? null;
}
