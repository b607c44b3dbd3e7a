/**
 * Reads an XML document into a tree of elements. Text is not trimmed, and a literal line end
 * becomes LF, as XML demands. A DOCTYPE is refused, so a document can neither grow nor refer to
 * other files.
 * @module
 */
import sax from "sax";

export type XmlElement = {
  readonly name: string;
  readonly attributes: ReadonlyMap<string, string>;
  readonly children: XmlElement[];
  /** Text directly in the element, not in its children. */
  text: string;
  /** 1 for the first line. */
  readonly line: number;
};

export class XmlSyntaxError extends Error {
  readonly line: number;

  constructor(message: string, line: number) {
    super(message);
    this.line = line;
  }
}

/** More than any request of S3 or any site file has. */
const DEPTH_MAX = 16;
/** The largest request of S3 lists 10,000 parts, with up to eight elements each. */
const ELEMENTS_MAX = 100_000;

/** XML 1.0 forbids references to control characters, but S3 and its clients write them in keys. */
const CONTROL_REFERENCES: Record<string, string> = {};
for (const code of [...Array(0x20).keys(), 0xfffe, 0xffff].slice(1))
  for (const width of [1, 2, 3, 4])
    for (const number of [
      `x${code.toString(16).padStart(width, "0")}`,
      `${code}`.padStart(width, "0"),
    ])
      CONTROL_REFERENCES[`#${number}`] = String.fromCharCode(code);

/** Excludes the entities of HTML. */
const OPTIONS = { position: true, strictEntities: true } as const;

/** @returns the root element @throws XmlSyntaxError */
export function parseXml(xml: string): XmlElement {
  const parser = sax.parser(true, OPTIONS);
  const refuse = (reason: string): never => {
    throw new XmlSyntaxError(reason, parser.line + 1);
  };
  const roots: XmlElement[] = [];
  const open: XmlElement[] = [];
  let count = 0;
  const addText = (text: string) => {
    const element = open.at(-1);
    if (element !== undefined) element.text += text;
  };
  Object.assign(parser.ENTITIES, CONTROL_REFERENCES);
  parser.onerror = ({ message }) => refuse(message.replace(/\.?\n.*/s, ""));
  parser.ondoctype = () => refuse("A DOCTYPE is not allowed");
  parser.onsgmldeclaration = () => refuse("A declaration is not allowed");
  parser.ontext = addText;
  parser.oncdata = addText;
  parser.onclosetag = () => open.pop();
  parser.onopentag = (tag) => {
    const attributes = new Map(Object.entries(tag.attributes));
    const element = { name: tag.name, attributes, children: [], text: "", line: parser.line + 1 };
    (open.at(-1)?.children ?? roots).push(element);
    if (++count > ELEMENTS_MAX) refuse(`More than ${ELEMENTS_MAX} elements`);
    if (roots.length > 1) refuse("A second root element");
    if (open.push(element) > DEPTH_MAX) refuse(`More than ${DEPTH_MAX} nested elements`);
  };
  parser.write(xml).close();
  return roots[0] ?? refuse("There is no element");
}
