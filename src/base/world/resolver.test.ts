import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { type Addresses, Resolver } from "./resolver.ts";

const at = (address: string): Addresses => [{ address, family: 4 }];
const failure = (code: string) => Object.assign(new Error(code), { code });

/** A resolver whose lookups end when the test says so. */
function manual() {
  const running: { host: string; end(result: Addresses | Error): Promise<void> }[] = [];
  const resolver = new Resolver(
    (host) =>
      new Promise((resolve, reject) => {
        const end = (result: Addresses | Error) => {
          if (result instanceof Error) reject(result);
          else resolve(result);
          return turn();
        };
        running.push({ host, end });
      }),
  );
  const answered = (host: string, result: Addresses | Error) => {
    const answer = resolver.resolve(host);
    void running.pop()?.end(result);
    return answer;
  };
  return { resolver, running, answered };
}

test("a prompt name server has the last word", async () => {
  const { answered } = manual();
  assert.deepEqual(await answered("a", at("10.0.0.1")), at("10.0.0.1"));
  assert.deepEqual(await answered("a", at("10.0.0.2")), at("10.0.0.2"));
  await assert.rejects(answered("a", failure("ENOTFOUND")), /ENOTFOUND/);
  await assert.rejects(answered("a", failure("EAI_AGAIN")), /EAI_AGAIN/);
});

test("the last addresses answer while the name server is slow or fails", async () => {
  const { resolver, running, answered } = manual();
  await answered("a", at("10.0.0.1"));
  for (let i = 0; i < 5; i++) assert.deepEqual(await resolver.resolve("a"), at("10.0.0.1"));
  assert.equal(running.length, 1);
  await running.pop()?.end(at("10.0.0.2"));
  assert.deepEqual(await answered("a", failure("EAI_AGAIN")), at("10.0.0.2"));
});

test("slow lookups take few threads, and refreshes leave some for new names", async () => {
  const { resolver, running, answered } = manual();
  const known = Array.from({ length: 20 }, (_, i) => `known${i}`);
  for (const host of known) await answered(host, at("10.0.0.1"));
  await Promise.all(known.map((host) => resolver.resolve(host)));
  for (let i = 0; i < 20; i++) void resolver.resolve(`new${i}`);
  assert.equal(running.length, 8);
  assert.ok(running.some(({ host }) => host === "new0"));
});
