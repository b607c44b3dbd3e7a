import assert from "node:assert/strict";
import { test } from "node:test";
import type { Console } from "./console.ts";
import { print } from "./output.ts";

test("print() keeps names from starting lines and colours on a terminal, and gives them whole to programs", async () => {
  const name = "a\nb\u001b[31m";
  const printed = async (isTerminal: boolean, format: string) => {
    let text = "";
    const console: Console = {
      out: async (more) => {
        text += more;
      },
      err: () => {},
      ...{ isTerminal, ask: null, env: {}, cwd: "/", home: "/" },
      signal: new AbortController().signal,
    };
    const given = { value: () => format };
    await print(
      { console },
      given,
      () => [`\t${name}`, "c"],
      () => ({ name }),
    );
    return text;
  };
  assert.equal(await printed(true, "text"), "\ta\\nb\\u001b[31m\nc\n");
  assert.equal(await printed(false, "text"), `\t${name}\nc\n`);
  for (const isTerminal of [true, false])
    assert.deepEqual(JSON.parse(await printed(isTerminal, "json")), { name });
});
