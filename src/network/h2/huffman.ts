/**
 * Decodes the Huffman code of HPACK (RFC 7541, appendix B).
 *
 * The code is canonical: codes ascend in the order in which the symbols are listed here. So the
 * table needs only the length of each symbol's code. Codes of up to 8 bits, which make up nearly
 * all of a header's text, are decoded in one step.
 * @module
 */
import { DecodeError } from "../../base/common/bytes.ts";
import { invariant } from "../../base/common/invariant.ts";

/** Symbols by the length of their codes. The end-of-string symbol follows the last one. */
const SYMBOLS: readonly (readonly [lengthBits: number, symbols: string])[] = [
  [5, "012aceiost"],
  [6, " %-./3456789=A_bdfghlmnpru"],
  [7, ":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz"],
  [8, "&*,;XZ"],
  [10, '!"()?'],
  [11, "'+|"],
  [12, "#>"],
  [13, "\x00$@[]~"],
  [14, "^}"],
  [15, "<`{"],
  [19, "\\\xc3\xd0"],
  [20, "\x80\x82\x83\xa2\xb8\xc2\xe0\xe2"],
  [21, "\x99\xa1\xa7\xac\xb0\xb1\xb3\xd1\xd8\xd9\xe3\xe5\xe6"],
  [
    22,
    "\x81\x84\x85\x86\x88\x92\x9a\x9c\xa0\xa3\xa4\xa9\xaa\xad\xb2\xb5\xb9\xba\xbb\xbd\xbe\xc4\xc6\xe4\xe8\xe9",
  ],
  [
    23,
    "\x01\x87\x89\x8a\x8b\x8c\x8d\x8f\x93\x95\x96\x97\x98\x9b\x9d\x9e\xa5\xa6\xa8\xae\xaf\xb4\xb6\xb7\xbc\xbf\xc5\xe7\xef",
  ],
  [24, "\x09\x8e\x90\x91\x94\x9f\xab\xce\xd7\xe1\xec\xed"],
  [25, "\xc7\xcf\xea\xeb"],
  [26, "\xc0\xc1\xc8\xc9\xca\xcd\xd2\xd5\xda\xdb\xee\xf0\xf2\xf3\xff"],
  [27, "\xcb\xcc\xd3\xd4\xd6\xdd\xde\xdf\xf1\xf4\xf5\xf6\xf7\xf8\xfa\xfb\xfc\xfd\xfe"],
  [
    28,
    "\x02\x03\x04\x05\x06\x07\x08\x0b\x0c\x0e\x0f\x10\x11\x12\x13\x14\x15\x17\x18\x19\x1a\x1b\x1c\x1d\x1e\x1f\x7f\xdc\xf9",
  ],
  [30, "\x0a\x0d\x16"],
];
const LENGTH_BITS_MAX = 30;
const SHORT_BITS = 8;
const END_OF_STRING = 256;

/**
 * For each length of codes: the first code, the number of codes, and the index of the first one's
 * symbol in `symbols`.
 */
const firstCode = new Uint32Array(LENGTH_BITS_MAX + 1);
const codeCount = new Uint32Array(LENGTH_BITS_MAX + 1);
const firstSymbol = new Uint32Array(LENGTH_BITS_MAX + 1);
const symbols = new Uint16Array(END_OF_STRING + 1);
/** For each value of the next 8 bits: length of the code << 8 | symbol; 0 if the code is longer. */
const short = new Uint16Array(1 << SHORT_BITS);

function buildTables(): void {
  let code = 0;
  let lengthBits = 0;
  let count = 0;
  for (const [bits, listed] of SYMBOLS) {
    code *= 2 ** (bits - lengthBits);
    lengthBits = bits;
    firstCode[bits] = code;
    firstSymbol[bits] = count;
    const ofLength = [...listed].map((character) => character.charCodeAt(0));
    if (bits === LENGTH_BITS_MAX) ofLength.push(END_OF_STRING);
    codeCount[bits] = ofLength.length;
    for (const symbol of ofLength) {
      symbols[count++] = symbol;
      const spare = SHORT_BITS - bits;
      if (spare >= 0) short.fill((bits << 8) | symbol, code << spare, (code + 1) << spare);
      code++;
    }
  }
  invariant(count === symbols.length, "every byte has a code");
  invariant(code === 2 ** LENGTH_BITS_MAX, "the code uses up all numbers");
}
buildTables();

/** Most bytes that `lengthBytes` bytes of code can decode to. */
export function decodedBytesMax(lengthBytes: number): number {
  return Math.floor((lengthBytes * 8) / 5);
}

/**
 * Decodes the bytes from `start` to `end` into `into`, which must have room for {@link
 * decodedBytesMax}.
 * @returns the number of decoded bytes
 * @throws DecodeError
 */
export function decodeHuffman(
  bytes: Uint8Array,
  start: number,
  end: number,
  into: Uint8Array,
): number {
  const endBits = (end - start) * 8;
  let atBits = 0;
  let length = 0;
  while (atBits < endBits) {
    const at = start + (atBits >>> 3);
    // Bits after the end count as ones, like the padding.
    const next = at + 1 < end ? (bytes[at + 1] ?? 0) : 0xff;
    const ahead = ((((bytes[at] ?? 0) << 8) | next) >>> (8 - (atBits & 7))) & 0xff;
    const found = short[ahead] ?? 0;
    let bits = found >>> 8;
    let symbol = found & 0xff;
    if (bits === 0) {
      bits = SHORT_BITS;
      let code = ahead;
      for (;;) {
        const offset = code - (firstCode[bits] ?? 0);
        if (offset >= 0 && offset < (codeCount[bits] ?? 0)) {
          symbol = symbols[(firstSymbol[bits] ?? 0) + offset] ?? 0;
          break;
        }
        const nextBits = atBits + bits++;
        const byte = nextBits < endBits ? (bytes[start + (nextBits >>> 3)] ?? 0) : 0xff;
        code = code * 2 + ((byte >>> (7 - (nextBits & 7))) & 1);
      }
    }
    if (atBits + bits > endBits) {
      const left = endBits - atBits;
      if (left < 8 && ahead >>> (8 - left) === (1 << left) - 1) return length;
      throw new DecodeError("A Huffman code ends in the middle");
    }
    if (symbol === END_OF_STRING) throw new DecodeError("A Huffman code holds the end of strings");
    into[length++] = symbol;
    atBits += bits;
  }
  return length;
}
