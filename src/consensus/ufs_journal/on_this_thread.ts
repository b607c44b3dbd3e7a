/**
 * Connects a journal on a shared store to the main thread's half. It computes little and mostly
 * waits for the store, so it needs no thread of its own.
 * @module
 */

import type { Timers } from "../../base/world/ports.ts";
import type { ConnectThread, FromThread, ToThread } from "../journal/api/journal_protocol.ts";
import { Mailbox } from "../journal/thread_port.ts";
import type { SharedJournalLoop } from "./shared_journal_loop.ts";

/** @param create makes the journal, which sends its messages to `post` */
export function onThisThread(
  timers: Timers,
  create: (post: (message: FromThread) => void) => Pick<SharedJournalLoop, "receive" | "abandon">,
): ConnectThread {
  return (onMessage) => {
    const toMain = new Mailbox<FromThread>(timers, onMessage);
    const core = create((message) => toMain.put(message));
    const toCore = new Mailbox<ToThread>(timers, (message) => core.receive(message));
    return {
      post: (message) => toCore.put(message),
      async abandon() {
        toMain.close();
        toCore.close();
        core.abandon();
      },
    };
  };
}
