import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { withLogin } from "./login.ts";
import { plainText, type WebReply, type WebRequest } from "./server.ts";

const USERS = new Map([
  ["admin-token", { user: "root", canWrite: true }],
  ["reader-token", { user: "root", canWrite: false }],
  ["ann-token", { user: "ann", canWrite: true }],
]);
const handle = withLogin(
  ({ isAnonymous }) => plainText(200, isAnonymous ? "no names" : "the page"),
  {
    userOf: (token) => USERS.get(token) ?? null,
    provesAccounts: true,
    sessionFor: (link) => (link === "fresh" ? "admin-token" : null),
    isAdministrator: async (user) => user === "root",
  },
);

async function ask(
  path: string,
  given: Partial<Omit<WebRequest, "body">> & { readonly body?: string } = {},
  handler = handle,
): Promise<WebReply> {
  const reply = await handler({
    method: "GET",
    path,
    query: new URLSearchParams(),
    search: "",
    headers: {},
    peer: "192.0.2.7:5000",
    isEncrypted: true,
    isMember: false,
    signal: new AbortController().signal,
    ...given,
    body: Readable.from([Buffer.from(given.body ?? "")]),
  });
  assert.ok(reply !== null);
  return reply;
}

const ofOwner = { peerUid: async () => process.geteuid?.() ?? 0 };
const bearer = (token: string) => ({ headers: { authorization: `Bearer ${token}` } });

test("requests from elsewhere need a token of an administrator", async () => {
  const files = "/api/v1/master/webui_browse";
  const cases: readonly (readonly [string, Parameters<typeof ask>[1], number])[] = [
    [files, {}, 401],
    [files, bearer("admin-token"), 200],
    [files, bearer("wrong"), 401],
    [files, bearer("ann-token"), 403],
    [files, bearer("reader-token"), 200],
    [files, { ...bearer("reader-token"), method: "POST" }, 403],
    [files, { headers: { cookie: "a=b; rockpool-login=admin-token" } }, 200],
    [files, { isMember: true }, 200],
    [files, ofOwner, 200],
    [files, { peerUid: async () => 65_534 }, 401],
    [files, { ...ofOwner, headers: { "x-forwarded-for": "192.0.2.7" } }, 401],
    [files, { ...ofOwner, headers: { "x-rockpool-forwarded": "1" } }, 401],
    ["/", {}, 200],
    ["/api/v1/rockpool/health", { method: "POST" }, 401],
    ["/healthz", {}, 200],
    ["/leader", {}, 200],
    ["/metrics/prometheus/", {}, 200],
    ["/metricsandmore", {}, 401],
    ["/edge/block", {}, 200],
  ];
  for (const [path, given, status] of cases)
    assert.equal((await ask(path, given)).status, status, `${path} ${JSON.stringify(given)}`);
});

test("a browser gets a page that asks for the token, and keeps it in a cookie", async () => {
  const page = await ask("/api/v1/master/download", { headers: { accept: "text/html,*/*" } });
  assert.equal(page.status, 401);
  assert.match(String(page.body), /<form method="post" action="\/login">/);
  const logIn = (token: string, isEncrypted = true) =>
    ask("/login", { method: "POST", body: `token=${encodeURIComponent(token)}`, isEncrypted });
  const done = await logIn(" admin-token ");
  assert.equal(done.status, 303);
  assert.deepEqual(done.headers, {
    location: "/",
    "set-cookie": "rockpool-login=admin-token; Path=/; HttpOnly; SameSite=Strict; Secure",
  });
  assert.doesNotMatch((await logIn("admin-token", false)).headers?.["set-cookie"] ?? "", /Secure/);
  assert.match(String((await logIn("wrong")).body), /not known/);
  assert.match(String((await logIn("admin-token; Path=/x")).body), /not known/);
  assert.match(String((await logIn("ann-token")).body), /no administrator/);
});

test("the overview is for anybody, and names files only to administrators", async () => {
  const health = "/api/v1/rockpool/health";
  for (const given of [{}, bearer("ann-token"), bearer("wrong")])
    assert.equal((await ask(health, given)).body, "no names\n");
  for (const given of [ofOwner, bearer("reader-token")])
    assert.equal((await ask(health, given)).body, "the page\n");
});

test("a link is exchanged for a cookie, which the owner's account does not need", async () => {
  const open = (link: string, given = {}) =>
    ask("/login", { query: new URLSearchParams({ link }), ...given });
  assert.match((await open("fresh")).headers?.["set-cookie"] ?? "", /^rockpool-login=admin-token;/);
  assert.match(String((await open("old")).body), /too old/);
  assert.deepEqual((await open("old", ofOwner)).headers, { location: "/" });
});

test("with a directory, the page exchanges a password for a token", async () => {
  const made: string[] = [];
  const withPasswords = withLogin(() => plainText(200, "the page"), {
    userOf: (token) => USERS.get(token) ?? null,
    isAdministrator: async (user) => user === "root",
    provesAccounts: false,
    sessionFor: () => null,
    passwords: {
      async isRight(_user, password) {
        if (password === "silence") throw new RockpoolError("UNAUTHENTICATED", "no answer");
        return password === " right ";
      },
      async tokenFor(user) {
        made.push(user);
        return "made-token";
      },
    },
  });
  const logIn = (user: string, token: string, isEncrypted = true) =>
    ask(
      "/login",
      { method: "POST", body: new URLSearchParams({ user, token }).toString(), isEncrypted },
      withPasswords,
    );
  const done = await logIn("root", " right ");
  assert.equal(done.status, 303);
  assert.match(done.headers?.["set-cookie"] ?? "", /^rockpool-login=made-token;/);
  assert.equal((await logIn("", "admin-token")).status, 303, "tokens are taken, too");
  for (const [reply, text] of [
    [logIn("root", "wrong"), /password is wrong/],
    [logIn("root", "silence"), /cannot be checked now/],
    [logIn("ann", " right "), /no administrator/],
    [logIn("root", " right ", false), /over https/],
  ] as const)
    assert.match(String((await reply).body), text);
  assert.deepEqual(made, ["root"]);
});
