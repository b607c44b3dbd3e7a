/**
 * Lets a data thread dial with the names and backoffs of the main thread, so that a process has one
 * cache of names however many threads it has.
 * @module
 */
import { codeOf, messageOf } from "../base/common/errors.ts";
import { type DialState, dialState, useDialState } from "../base/world/dialer.ts";
import type { Addresses } from "../base/world/resolver.ts";
import type { Endpoint } from "./link.ts";
import type { Service } from "./thread_protocol.ts";

type Answer = Addresses | { readonly message: string; readonly code: string };
type Commands = { resolved(serial: number, answer: Answer): void };
type Events = Pick<DialState, "backOff"> & { resolve(serial: number, host: string): void };

/** The main thread's side. */
export function serveDials(thread: Endpoint<Commands, Events>): void {
  thread.listen({
    async resolve(serial, host) {
      const answer = await dialState()
        .resolve(host)
        .catch((error) => ({ message: messageOf(error), code: codeOf(error) }));
      thread.send("resolved", serial, answer);
    },
    backOff: (...backoff) => dialState().backOff(...backoff),
  });
}

export const DIALS: Service<null, Commands, Events> = {
  name: "dials",
  start(main) {
    const waiting = new Map<number, (answer: Answer) => void>();
    let lastSerial = 0;
    main.listen({
      resolved(serial, answer) {
        waiting.get(serial)?.(answer);
        waiting.delete(serial);
      },
    });
    useDialState({
      async resolve(host) {
        main.send("resolve", ++lastSerial, host);
        const answer = await new Promise<Answer>((resolve) => waiting.set(lastSerial, resolve));
        if ("code" in answer) throw Object.assign(new Error(answer.message), { code: answer.code });
        return answer;
      },
      backOff: (...backoff) => main.send("backOff", ...backoff),
    });
  },
};
