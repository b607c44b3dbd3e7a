import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { RockpoolError } from "../../base/common/errors.ts";
import { Membership } from "./membership.ts";

type Master = { self: string; members: string; clusterId?: string };

/** Masters have one letter as their host's name. */
function world(t: TestContext, masters: Record<string, Master>) {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-membership-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "logs", "masters.json");
  const answer = async (host: string) => {
    const master = masters[host];
    if (master === undefined) throw new RockpoolError("UNAVAILABLE", "down");
    const { self, members, clusterId = "one" } = master;
    return {
      clusterId,
      masters: [...members].map((host) => ({ host, port: 1, isSelf: host === self })),
    };
  };
  const start = async (configured: string) => {
    let [followed, wake] = ["", () => {}];
    const membership = new Membership({
      configured: [...configured].map((host) => ({ host, port: 1 })),
      file,
      open: ({ host }) => ({ unary: () => answer(host) as never, close() {} }),
      timers: {
        after(_ms, callback) {
          wake = callback;
          return { cancel() {} };
        },
        soon: (callback) => callback(),
      },
      onMasters(all) {
        followed = all
          .map(({ host }) => host)
          .sort()
          .join("");
      },
    });
    t.after(() => membership.close());
    await turn();
    return async () => {
      wake();
      await turn();
      return followed;
    };
  };
  return { file, start };
}

const group = (members: string) =>
  Object.fromEntries([...members].map((self): [string, Master] => [self, { self, members }]));

test("a worker follows a replacement of all masters, also across its restart", async (t) => {
  const masters = group("abc");
  const { file, start } = world(t, masters);
  const followed = await start("abc");
  for (const members of ["abcd", "bcd", "cde", "def"]) {
    for (const host of Object.keys(masters)) delete masters[host];
    Object.assign(masters, group(members));
    assert.equal(await followed(), members);
  }
  assert.equal(
    readFileSync(file, "utf8"),
    '{"version":1,"configured":["a:1","b:1","c:1"],"clusterId":"one","masters":["d:1","e:1","f:1"]}\n',
  );
  assert.equal(await (await start("cba"))(), "def");
  assert.equal(await (await start("x"))(), "", "a changed configuration has the last word");
  writeFileSync(file, "{");
  assert.equal(await (await start("abc"))(), "");
});

test("a master that is configured under another name is followed once", async (t) => {
  const masters = group("abc");
  Object.assign(masters, { x: masters["a"], y: masters["b"] });
  assert.equal(await (await world(t, masters).start("xy"))(), "cxy");
});

test("a configured master stays while a member is down", async (t) => {
  const masters = group("abc");
  delete masters["c"];
  assert.equal(await (await world(t, masters).start("abz"))(), "abz");
});

test("a learned address of another cluster is not followed, but a configured one is", async (t) => {
  const masters = { ...group("ab"), b: { self: "b", members: "bc", clusterId: "two" } };
  const followed = await world(t, masters).start("a");
  assert.equal(await followed(), "a");
  Object.assign(masters, { a: { self: "a", members: "ab", clusterId: "two" } });
  assert.equal(await followed(), "ab");
});
