/**
 * Keeps a few bytes in the names of empty files, for which a full RAM disk still has space.
 *
 *     <key>.<length>.<offset>.<text>     a piece of the bytes in base64url; the numbers count its letters
 * @module
 */

const NAME = /^([0-9a-f]+\.\d+)\.(\d+)\.([\w-]+)$/;
/** A name has at most 255 bytes. */
const PIECE_LETTERS = 200;

export type Spelled = {
  readonly key: string;
  readonly bytes: Uint8Array;
  readonly names: readonly string[];
};

/** @param key hexadecimal digits. Different bytes under one key must differ in length. */
export function namesFor(key: string, bytes: Uint8Array): readonly string[] {
  const text = Buffer.from(bytes).toString("base64url");
  return Array.from({ length: Math.ceil(text.length / PIECE_LETTERS) }, (_, index) => {
    const at = index * PIECE_LETTERS;
    return `${key}.${text.length}.${at}.${text.slice(at, at + PIECE_LETTERS)}`;
  });
}

/** The bytes of which all pieces are among the names. */
export function spelledBy(names: readonly string[]): readonly Spelled[] {
  const groups = new Map<string, { name: string; at: number; text: string }[]>();
  for (const name of names) {
    const [, head, at, text] = NAME.exec(name) ?? [];
    if (head === undefined || text === undefined) continue;
    const pieces = groups.get(head) ?? [];
    pieces.push({ name, at: Number(at), text });
    groups.set(head, pieces);
  }
  return [...groups].flatMap(([head, pieces]) => {
    const [key = "", length] = head.split(".");
    const text = pieces
      .sort((one, other) => one.at - other.at)
      .map((piece) => piece.text)
      .join("");
    if (text.length !== Number(length)) return [];
    return [{ key, bytes: Buffer.from(text, "base64url"), names: pieces.map(({ name }) => name) }];
  });
}
