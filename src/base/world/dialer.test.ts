import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { type TestContext, test } from "node:test";
import { Dial, dialSocket } from "./dialer.ts";

function resolveTo(t: TestContext, addresses: readonly string[], afterMs: number): void {
  const found = addresses.map((address) => ({ address, family: 4 }));
  const { lookup } = dns;
  t.mock.method(dns, "lookup", (host: string, ...rest: unknown[]) =>
    host.endsWith(".invalid")
      ? setTimeout(() => Reflect.apply(rest.at(-1) as () => void, null, [null, found]), afterMs)
      : Reflect.apply(lookup, dns, [host, ...rest]),
  );
}

async function connectsTo(t: TestContext, host: string, timeoutMs: number) {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const socket = dialSocket({ host, port, timeoutMs }, (options) => connect(options));
  t.after(() => socket.destroy());
  await once(socket, "connect");
  return socket.remoteAddress;
}

test("the timeout of a dial does not include the lookup", async (t) => {
  resolveTo(t, ["127.0.0.1"], 400);
  assert.equal(await connectsTo(t, "slow.invalid", 200), "127.0.0.1");
});

test("a dial tries all addresses", async (t) => {
  resolveTo(t, ["127.0.0.2", "127.0.0.3", "127.0.0.1"], 0);
  assert.equal(await connectsTo(t, "three.invalid", 10_000), "127.0.0.1");
});

test("a prompt retry after a timeout gets more time, and a slow server keeps it", async (t) => {
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const target = { host: "127.0.0.1", port: 1, timeoutMs: 4 };
  const timeoutMs = () =>
    new Promise((resolve) => new Dial(target, ({ message }) => resolve(/\d+/.exec(message)?.[0])));
  const succeedAfter = (tookMs: number) => {
    const dial = new Dial(target, assert.fail);
    nowMs += tookMs;
    dial.succeed();
  };
  for (const expected of ["4", "8", "16", "16"]) assert.equal(await timeoutMs(), expected);
  nowMs += 60_000;
  assert.equal(await timeoutMs(), "4");
  succeedAfter(1500);
  nowMs += 60_000;
  assert.equal(await timeoutMs(), "8");
  succeedAfter(1);
  assert.equal(await timeoutMs(), "4");
});
