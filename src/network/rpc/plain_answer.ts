/**
 * Answers requests that are not gRPC: from browsers, and from tests of HTTP/2.
 * @module
 */

import { fieldOf } from "../h2/fields.ts";
import { encodeFields } from "../h2/hpack.ts";
import type { Field } from "../h2/static_table.ts";
import type { Http2Stream, StreamHandler } from "../h2/stream.ts";

const PLAIN = [{ name: "content-type", value: "text/plain" }];
const PLAIN_OK = encodeFields([{ name: ":status", value: "200" }, ...PLAIN]);
const PLAIN_REFUSAL = encodeFields([{ name: ":status", value: "415" }, ...PLAIN]);

export function isGrpc(fields: readonly Field[]): boolean {
  return fieldOf(fields, "content-type")?.startsWith("application/grpc") === true;
}

export function plainAnswer(stream: Http2Stream, fields: readonly Field[]): StreamHandler {
  return {
    fields: () => {},
    data: (bytes) => stream.credit(bytes.length),
    end: () => {
      stream.sendFields(fieldOf(fields, ":path") === "/" ? PLAIN_OK : PLAIN_REFUSAL, false);
      stream.sendData(Buffer.from("This port speaks gRPC.\n"), true);
    },
    sent: () => {},
    cut: () => stream.reset(),
  };
}
