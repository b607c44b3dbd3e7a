/**
 * The XML of S3: elements with text, in documents that are written and read as a whole.
 * @module
 */
import { parseXml, type XmlElement, XmlSyntaxError } from "../../base/world/xml.ts";
import { S3Error } from "./errors.ts";

export const XML_HEAD = '<?xml version="1.0" encoding="UTF-8"?>\n';
const NAMESPACE = "http://s3.amazonaws.com/doc/2006-03-01/";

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

const malformed = () => new S3Error("MalformedXML");

/** @throws S3Error MalformedXML */
export function parseRequestXml(text: string): XmlElement {
  try {
    return parseXml(text);
  } catch (error) {
    throw error instanceof XmlSyntaxError ? malformed() : error;
  }
}

const localName = ({ name }: XmlElement) => name.slice(name.indexOf(":") + 1);

/** Reads a document whose root must have this name. @throws S3Error MalformedXML */
export function parseXmlAs(root: string, text: string): XmlElement {
  const element = parseRequestXml(text);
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
