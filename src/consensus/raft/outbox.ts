/**
 * Outgoing messages in two lists: those that may be sent at once, and those that must wait until
 * this node's state is durable.
 * @module
 */
import type { MemberId, Term } from "../../base/common/ids.ts";
import type { Message } from "./messages.ts";

type WithoutEnvelope<M> = M extends unknown ? Omit<M, "from" | "to" | "term"> : never;
export type MessageBody = WithoutEnvelope<Message>;

export class Outbox {
  readonly #self: MemberId;
  #messages: Message[] = [];
  #messagesAfterPersist: Message[] = [];

  constructor(self: MemberId) {
    this.#self = self;
  }

  send(to: MemberId, term: Term, body: MessageBody): void {
    this.#messages.push({ from: this.#self, to, term, ...body });
  }

  sendAfterPersist(to: MemberId, term: Term, body: MessageBody): void {
    this.#messagesAfterPersist.push({ from: this.#self, to, term, ...body });
  }

  take(): { messages: readonly Message[]; messagesAfterPersist: readonly Message[] } {
    const taken = { messages: this.#messages, messagesAfterPersist: this.#messagesAfterPersist };
    // New arrays even when empty, since the caller owns those that it took.
    this.#messages = [];
    this.#messagesAfterPersist = [];
    return taken;
  }
}
