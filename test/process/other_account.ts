/**
 * Connections that belong to the account nobody: a process of that account relays a port, and
 * records what passes. Each origin is an address of the loopback.
 * @module
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";

export const whyNoOtherAccount = process.getuid?.() === 0 ? false : "another account needs root";

const RELAY = `
const net = require("node:net");
process.setgid(65534);
process.setuid(65534);
const [port, localAddress] = process.argv.slice(1);
const server = net.createServer((client) => {
  const target = net.connect({ host: "127.0.0.1", port: Number(port), localAddress });
  for (const [from, to] of [[client, target], [target, client]]) {
    from.setNoDelay().on("error", () => to.destroy()).pipe(to);
    from.on("data", (bytes) => process.stderr.write(bytes));
  }
});
server.listen(0, "127.0.0.1", () => console.log(server.address().port));
process.stdin.resume().on("end", () => process.exit());
`;

export type Relay = Disposable & {
  readonly port: number;
  /** Ends the relay. @returns all bytes of both directions, as Latin-1 */
  recorded(): Promise<string>;
};

export async function relayAsNobody(port: number, origin = "127.0.0.1"): Promise<Relay> {
  const child = spawn(process.execPath, ["-e", RELAY, String(port), origin]);
  const recorded = child.stderr.setEncoding("latin1").toArray();
  const [line] = await once(createInterface(child.stdout), "line");
  return {
    port: Number(line),
    async recorded() {
      child.stdin.end();
      return (await recorded).join("");
    },
    [Symbol.dispose]: () => void child.stdin.end(),
  };
}
