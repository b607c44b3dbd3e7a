import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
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

/** Lets the timers of a resolver run. */
async function pass(t: TestContext, timeMs: number): Promise<void> {
  await turn();
  t.mock.timers.tick(timeMs);
  await turn();
}

test("a slow name server is awaited, since the last address may be another host's", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { resolver, running, answered } = manual();
  await answered("a", at("10.0.0.1"));
  const answer = resolver.resolve("a");
  await pass(t, 500);
  await running.pop()?.end(at("10.0.0.2"));
  assert.deepEqual(await answer, at("10.0.0.2"));
});

test("a dead name server delays one lookup, and then the last addresses answer", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { resolver, running, answered } = manual();
  const within = async (timeMs: number, host: string) =>
    (await Promise.all([resolver.resolve(host), pass(t, timeMs)]))[0];
  for (const host of ["a", "b"]) await answered(host, at("10.0.0.1"));
  assert.deepEqual(await within(750, "a"), at("10.0.0.1"));
  assert.deepEqual(await within(0, "a"), at("10.0.0.1"));
  assert.deepEqual(await within(25, "b"), at("10.0.0.1"));
  assert.equal(running.length, 2);
  for (const lookup of running.splice(0)) await lookup.end(failure("EAI_AGAIN"));
  assert.deepEqual(await answered("a", failure("EAI_AGAIN")), at("10.0.0.1"));
});

test("neither an earlier failure nor one dead name shortens the wait for a working server", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { resolver, running, answered } = manual();
  await answered("a", at("10.0.0.1"));
  void resolver.resolve("dead");
  await pass(t, 750);
  await answered("a", failure("EAI_AGAIN"));
  await answered("b", at("10.0.0.9"));
  const answer = resolver.resolve("a");
  await pass(t, 40);
  await running.pop()?.end(at("10.0.0.2"));
  assert.deepEqual(await answer, at("10.0.0.2"));
});

test("requests spread over the addresses of the preferred family, in any order of the answers", async () => {
  const { resolver, running, answered } = manual();
  const all = ["10.0.0.2", "10.0.0.3", "10.0.0.1"].flatMap(at);
  const v6 = { address: "::1", family: 6 };
  const burst = Array.from({ length: 3 }, () => resolver.resolve("a"));
  await running.pop()?.end([...all, v6]);
  const answers = await Promise.all(burst);
  for (const turn of [0, 1, 2])
    answers.push(await answered("a", [...all.slice(turn), ...all.slice(0, turn), v6]));
  assert.deepEqual(answers.map(([first]) => first?.address.at(-1)).join(""), "231231");
  assert.ok(answers.every((one) => one.length === 4 && one.at(-1) === v6));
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
