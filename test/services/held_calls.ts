/**
 * An HTTP proxy that holds up one call, as a server that hangs or a slow network does.
 * @module
 */
import { HttpProxy } from "../fakes/proxy.ts";

type Hold = {
  /** Matches the method, a blank and the URL. */
  readonly call: RegExp;
  /** Runs before the call goes on. */
  readonly meanwhile: () => Promise<void> | void;
  /** True: the call never reaches the server, and its connection breaks. */
  readonly isLost?: boolean;
};

export class HeldCalls extends HttpProxy {
  /** Holds up the next call that matches. */
  holdNext({ call, meanwhile, isLost = false }: Hold): void {
    this.passes = async ({ method, url = "" }) => {
      if (!call.test(`${method} ${decodeURIComponent(url)}`)) return true;
      this.passes = async () => true;
      await meanwhile();
      return !isLost;
    };
  }
}
