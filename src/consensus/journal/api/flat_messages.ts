/**
 * The form in which messages cross between the main thread and the journal thread. A structured
 * clone pays for each object and each name of a field. So the messages of every commit and read are
 * spread into one list, as a tag and their values. Rare messages stand in it as they are.
 * @module
 */
import { invariant } from "../../../base/common/invariant.ts";
import type { FromThread, ToThread } from "./journal_protocol.ts";

export type Flat<M> = readonly (M | number | Uint8Array<ArrayBuffer>)[];

const TO = { command: 0, commands: 1, read: 2, applied: 3 } as const;
const FROM = { accepted: 0, committedOwn: 1, readReady: 2 } as const;

export function flattenToThread(messages: readonly ToThread[]): Flat<ToThread> {
  const flat: Flat<ToThread>[number][] = [];
  for (const message of messages)
    if (message.kind === "propose") {
      const { bytes, lengths } = message.payloads;
      flat.push(TO[message.entryKind], message.requestId, message.term, bytes, lengths.length);
      for (const length of lengths) flat.push(length);
    } else if (message.kind === "read") flat.push(TO.read, message.context, message.term);
    else if (message.kind === "applied") flat.push(TO.applied, message.index, message.commandCount);
    else flat.push(message);
  return flat;
}

export function flattenFromThread(messages: readonly FromThread[]): Flat<FromThread> {
  const flat: Flat<FromThread>[number][] = [];
  for (const message of messages)
    if (message.kind === "accepted")
      flat.push(FROM.accepted, message.requestId, message.firstIndex, message.term);
    else if (message.kind === "committedOwn")
      flat.push(FROM.committedOwn, message.firstIndex, message.count, message.term);
    else if (message.kind === "readReady")
      flat.push(FROM.readReady, message.context, message.index);
    else flat.push(message);
  return flat;
}

export function receiveToThread(flat: Flat<ToThread>, receive: (message: ToThread) => void): void {
  for (const values = new Values(flat); !values.isAtEnd;) {
    const tag = values.head();
    if (typeof tag !== "number") receive(tag);
    else if (tag === TO.read)
      receive({ kind: "read", context: values.number(), term: values.number() });
    else if (tag === TO.applied)
      receive({ kind: "applied", index: values.number(), commandCount: values.number() });
    else
      receive({
        kind: "propose",
        entryKind: tag === TO.command ? "command" : "commands",
        requestId: values.number(),
        term: values.number(),
        payloads: { bytes: values.bytes(), lengths: values.lengths() },
      });
  }
}

export function receiveFromThread(
  flat: Flat<FromThread>,
  receive: (message: FromThread) => void,
): void {
  for (const values = new Values(flat); !values.isAtEnd;) {
    const tag = values.head();
    if (typeof tag !== "number") receive(tag);
    else if (tag === FROM.readReady)
      receive({ kind: "readReady", context: values.number(), index: values.number() });
    else if (tag === FROM.accepted)
      receive({
        kind: "accepted",
        requestId: values.number(),
        firstIndex: values.number(),
        term: values.number(),
      });
    else
      receive({
        kind: "committedOwn",
        firstIndex: values.number(),
        count: values.number(),
        term: values.number(),
      });
  }
}

/** Takes the values of a list in turn. */
class Values<M> {
  readonly #flat: Flat<M>;
  #at = 0;

  constructor(flat: Flat<M>) {
    this.#flat = flat;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#flat.length;
  }

  /** A tag, or a whole message. */
  head(): M | number {
    const value = this.#flat[this.#at++];
    invariant(value !== undefined && !(value instanceof Uint8Array), "a message begins here");
    return value;
  }

  number(): number {
    const value = this.#flat[this.#at++];
    invariant(typeof value === "number", "a number follows");
    return value;
  }

  bytes(): Uint8Array<ArrayBuffer> {
    const value = this.#flat[this.#at++];
    invariant(value instanceof Uint8Array, "bytes follow");
    return value as Uint8Array<ArrayBuffer>; // no message is an array
  }

  /** A count, and as many numbers. */
  lengths(): Uint32Array<ArrayBuffer> {
    const lengths = new Uint32Array(this.number());
    for (let at = 0; at < lengths.length; at++) lengths[at] = this.number();
    return lengths;
  }
}
