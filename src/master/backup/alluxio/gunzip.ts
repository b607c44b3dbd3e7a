/**
 * Unpacks bytes that come in pieces.
 * @module
 */
import { Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { codeOf } from "../../../base/common/errors.ts";
import { allOf, type Pieces } from "./pieces.ts";

const PIECE_BYTES = 256 * 1024;

/** Whether an error says that packed bytes are damaged. */
export function isOfZlib(error: unknown): error is Error {
  return /^Z_/.test(codeOf(error));
}

/** The plain bytes. `close` must be called, also after an error. */
export function gunzip(packed: Pieces): { readonly next: Pieces; readonly close: () => void } {
  const input = Readable.from(allOf(packed));
  const plain = createGunzip({ chunkSize: PIECE_BYTES });
  input.once("error", (error) => plain.destroy(error));
  input.pipe(plain);
  const iterator = (plain as AsyncIterable<Buffer>)[Symbol.asyncIterator]();
  return {
    next: async () => {
      const { done, value } = await iterator.next();
      return done === true ? null : value;
    },
    close: () => {
      input.destroy();
      plain.destroy();
    },
  };
}
