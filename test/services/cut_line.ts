/**
 * A connection between a client and servers that can be cut. Open connections then break without
 * notice, and new ones are refused.
 * @module
 */
import { TcpProxy } from "../fakes/proxy.ts";

export class CutLine extends TcpProxy {
  static to(connectString: string): Promise<CutLine> {
    return CutLine.start(Number(/:(\d+)/.exec(connectString)?.[1]));
  }

  get connectString(): string {
    return this.address;
  }

  cut(): void {
    this.admission = "refused";
    this.disconnect();
  }

  /** Lets this many more answers pass. The next one is replaced by a broken connection, once. */
  cutAfter(answers: number): void {
    let left = answers;
    this.passes = ({ isAnswer }) => {
      if (!isAnswer || left-- !== 0) return true;
      this.disconnect();
      return false;
    };
  }

  mend(): void {
    this.admission = "open";
  }

  async close(): Promise<void> {
    this.stop();
  }
}
