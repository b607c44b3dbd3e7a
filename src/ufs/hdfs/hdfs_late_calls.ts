/**
 * Decides how long the answer to a removal or a rename is waited for.
 *
 * A router holds a call while the name node hangs. When that one ends, the router sends the call to
 * the next, also if its client is gone. By then the name may be that of a new file. So a change is
 * not given up while the router that has it answers.
 * @module
 */
import type { ClientRequest } from "node:http";

/** Only routers have this bean, and they show it without asking a name node. */
export const ROUTER_BEAN = "Hadoop:service=Router,name=JvmMetrics";
/** Half an hour by default. Linux ends a router's connection to a dead host in about 15 minutes. */
const SILENCES_MAX = 90;
/** Questions in a row that a known router may leave open: one that pauses still has the call. */
const MISSES_MAX = 2;

/**
 * Ends a request that has no answer after `silenceMaxMs`, unless its server is a living router.
 * That is asked half way, so a server that hangs is not waited for twice.
 */
export function limitChange(
  asked: ClientRequest,
  silenceMaxMs: number,
  isRouter: () => Promise<boolean>,
): void {
  let timer: NodeJS.Timeout | undefined;
  const wait = (silences: number, missesLeft: number) => {
    timer = setTimeout(() => {
      let isHeld = false;
      isRouter().then(
        (is) => (isHeld = is),
        () => {}, // counts as no answer
      );
      timer = setTimeout(() => {
        const left = isHeld ? MISSES_MAX : missesLeft - 1;
        if (left >= 0 && silences < SILENCES_MAX) wait(silences + 1, left);
        else asked.destroy(new Error("silent for too long"));
      }, silenceMaxMs / 2);
    }, silenceMaxMs / 2);
  };
  asked.once("socket", (socket) => {
    socket.setTimeout(0);
    wait(1, 0);
  });
  asked.once("close", () => clearTimeout(timer));
}
