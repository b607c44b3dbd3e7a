import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { isRockpoolError } from "../../base/common/errors.ts";
import { VERSION } from "../../base/common/version.ts";
import type { Remote } from "../h2/socket.ts";
import {
  ChannelAuthenticationScheme,
  SaslAuthenticationService,
  type SaslMessage,
  SaslMessageType,
} from "../proto/gen/sasl_server.ts";
import { type AdmissionRules, CheckedAdmission } from "./admission.ts";
import { admitAs } from "./admission_fixture.ts";
import { parsePlain, SaslAuthentication, type SaslOptions } from "./sasl.ts";
import type { BidiHandler } from "./service.ts";

const isRefusal = (error: unknown) => isRockpoolError(error, "UNAUTHENTICATED");

test("parsePlain() takes authzid for the user, or authcid when it is empty", () => {
  const parse = (text: string) => parsePlain(Buffer.from(text));
  assert.deepEqual(parse("\0root\0noPassword"), { user: "root", connectionUser: "root" });
  assert.deepEqual(parse("alice\0root\0x"), { user: "alice", connectionUser: "root" });
  for (const bad of [
    "",
    "root",
    "root\0x",
    "\0\0x",
    "\0root\0",
    "a\0b\0c\0d",
    `\0${"u".repeat(300)}\0x`,
  ])
    assert.throws(() => parse(bad), isRefusal, JSON.stringify(bad));
});

test("parsePlain() of any bytes gives a caller or refuses", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
      try {
        const { user, connectionUser } = parsePlain(bytes);
        assert.ok(user !== "" && connectionUser !== "");
      } catch (error) {
        assert.ok(isRefusal(error));
      }
    }),
  );
});

const remoteOf = (peer: string, isMember = false): Remote => ({
  ...{ peer, local: "here" },
  trust: isMember ? "member" : "plain",
});
const HERE = remoteOf("test");

/** Where all users log in by passwords. */
function checking(isRight: (user: string, password: string) => boolean | Promise<boolean>) {
  const checkPassword: AdmissionRules["checkPassword"] = async (user, password) => {
    const isStillValid = () => isRight(user, password);
    return (await isStillValid()) ? { proof: "user", isStillValid } : null;
  };
  return new CheckedAdmission({
    ...{ key: () => null, tokenNamed: async () => null, checkPassword, passwordName: "token" },
    ...{ provesAccounts: false, isTrusted: null, isUpgrading: () => false },
  });
}

/** A client's side of the stream, without a network. */
function login(sasl: SaslAuthentication, peer = "test", isMember = false) {
  const [method] = sasl.table().methods;
  assert.ok(method?.kind === "bidi");
  const handle = method.handle as unknown as BidiHandler<SaslMessage, SaslMessage>;
  const waiting: ((result: IteratorResult<SaslMessage>) => void)[] = [];
  const sent: SaslMessage[] = [];
  const requests = {
    next: () => new Promise<IteratorResult<SaslMessage>>((resolve) => waiting.push(resolve)),
    [Symbol.asyncIterator]: () => requests,
  };
  const out = {
    send: (message: SaslMessage) => {
      sent.push(message);
      return true;
    },
    drained: async () => {},
  };
  const { signal } = new AbortController();
  const requireAwaited = async () => {};
  const done = handle(requests, out, {
    caller: null,
    isMember,
    peer,
    remote: remoteOf(peer, isMember),
    signal,
    requireAwaited,
  });
  done.catch(() => {}); // asserted on by the tests that expect it
  const flush = () => new Promise((resolve) => setImmediate(resolve));
  return {
    sent,
    done,
    async say(message: Partial<SaslMessage> & { readonly text?: string }) {
      const { text = "\0alice\0x", ...rest } = message;
      const value: SaslMessage = {
        messageType: SaslMessageType.CHALLENGE,
        authenticationScheme: ChannelAuthenticationScheme.SIMPLE,
        message: Buffer.from(text),
        clientId: "id-1",
        ...rest,
      };
      waiting.shift()?.({ value, done: false });
      await flush();
    },
    async halfClose() {
      waiting.shift()?.({ value: undefined, done: true });
      await flush();
    },
  };
}

function authentication(nowMs = () => 0, options: Partial<SaslOptions> = {}) {
  return new SaslAuthentication({
    impersonation: new Map(),
    admission: admitAs("name"),
    ...options,
    groupsOf: async () => [],
    staleMs: 1000,
    nowMs,
  });
}

test("a login is known before SUCCESS, which has no message, and ends with its stream", async () => {
  const sasl = authentication();
  const client = login(sasl);
  await client.say({});
  assert.deepEqual(client.sent, [{ messageType: SaslMessageType.SUCCESS, version: VERSION }]);
  const { presence, ...names } = sasl.callerOf("id-1", HERE);
  assert.deepEqual(names, { user: "alice", connectionUser: "alice", proof: "name" });
  assert.throws(
    () => sasl.callerOf("id-1", remoteOf("another")),
    isRefusal,
    "on its connection only",
  );
  assert.equal(presence?.leftMs, null);
  await client.halfClose();
  await client.done;
  assert.notEqual(presence?.leftMs, null);
  assert.throws(() => sasl.callerOf("id-1", HERE), isRefusal);
});

test("where passwords are checked, a user needs the right one, and a member none", async () => {
  const isRight = (user: string, password: string) => user === "alice" && password === "token";
  const sasl = authentication(undefined, { admission: checking(isRight) });
  for (const text of ["\0alice\0noPassword", "\0bob\0token", "alice\0bob\0token"]) {
    const client = login(sasl);
    await client.say({ text });
    await assert.rejects(client.done, (error: unknown) => /has no valid token/.test(String(error)));
  }
  const { CUSTOM } = ChannelAuthenticationScheme;
  await login(sasl).say({ text: "\0alice\0token", authenticationScheme: CUSTOM, clientId: "a" });
  assert.equal(sasl.callerOf("a", HERE).user, "alice");
  await login(sasl, "worker", true).say({ text: "\0bob\0noPassword", clientId: "b" });
  assert.equal(sasl.callerOf("b", remoteOf("worker")).user, "bob");
});

test("a login ends soon after its password became invalid, and lasts while nobody can tell", async () => {
  let nowMs = 1;
  let answer: () => boolean | Promise<boolean> = () => true;
  const sasl = authentication(() => nowMs, { admission: checking(() => answer()) });
  const [checkedHere, askedElsewhere] = [login(sasl), login(sasl)];
  await checkedHere.say({ text: "\0alice\0token", clientId: "a" });
  await askedElsewhere.say({ text: "\0alice\0token", clientId: "b" });
  answer = () => Promise.reject(new Error("no master answers"));
  nowMs += 1000;
  for (const id of ["a", "b"]) assert.equal(sasl.callerOf(id, HERE).user, "alice");
  answer = () => false;
  assert.equal(sasl.callerOf("a", HERE).user, "alice", "it is checked once a second");
  nowMs += 1000;
  assert.throws(() => sasl.callerOf("a", HERE), /has no valid token/);
  await checkedHere.done;
  answer = async () => false;
  sasl.callerOf("b", HERE);
  await askedElsewhere.done;
  assert.throws(() => sasl.callerOf("b", HERE), /needs to be authenticated/);
});

test("a client is there for as long as one of the logins of its connection lasts", async () => {
  let nowMs = 1;
  const sasl = authentication(() => nowMs);
  const idle = login(sasl);
  await idle.say({ clientId: "writes" });
  const used = login(sasl);
  await used.say({ clientId: "asks" });
  const elsewhere = login(sasl, "another");
  await elsewhere.say({ clientId: "other" });
  const { presence } = sasl.callerOf("writes", HERE);
  await idle.halfClose();
  await idle.done;
  assert.equal(presence?.leftMs, null);
  nowMs = 2;
  await used.halfClose();
  await used.done;
  assert.equal(presence?.leftMs, 2);
  assert.equal(sasl.callerOf("other", remoteOf("another")).presence?.leftMs, null);
});

test("a client has left when its last login ends, though the server had ended another one", async () => {
  let nowMs = 1;
  const sasl = authentication(() => nowMs);
  const stale = login(sasl);
  await stale.say({ clientId: "stale" });
  const { presence } = sasl.callerOf("stale", HERE);
  nowMs = 5000;
  const used = login(sasl);
  await used.say({ clientId: "used" });
  await stale.done;
  assert.equal(presence?.leftMs, null);
  await used.halfClose();
  await used.done;
  assert.equal(presence?.leftMs, 5000);
});

test("a second message, another scheme, and a missing id are refused and leave no login", async () => {
  const sasl = authentication();
  const twice = login(sasl);
  await twice.say({});
  await twice.say({});
  await assert.rejects(twice.done, isRefusal);
  for (const message of [
    { authenticationScheme: ChannelAuthenticationScheme.NOSASL },
    { authenticationScheme: undefined },
    { clientId: "" },
    { clientId: "x".repeat(1000) },
    { text: "bob\0alice\0x" },
  ]) {
    const client = login(sasl);
    await client.say(message);
    await assert.rejects(client.done, isRefusal);
  }
  assert.equal(sasl.loginCount, 0);
  assert.equal(SaslAuthenticationService.name, sasl.table().name);
});

test("a login with an id in use takes it over, and the end of the first one does not end it", async () => {
  const sasl = authentication();
  const [first, second] = [login(sasl), login(sasl)];
  await first.say({});
  await second.say({ text: "\0bob\0x" });
  await first.done;
  assert.equal(sasl.callerOf("id-1", HERE).user, "bob");
});

test("logins that nobody used for long are ended when others come", async () => {
  let now = 0;
  const sasl = authentication(() => now);
  const [idle, busy, late] = [login(sasl), login(sasl), login(sasl)];
  await idle.say({ clientId: "idle" });
  await busy.say({ clientId: "busy" });
  now = 900;
  sasl.callerOf("busy", HERE);
  now = 1100;
  await late.say({ clientId: "late" });
  await idle.done;
  assert.equal(sasl.loginCount, 2);
  assert.equal(sasl.callerOf("busy", HERE).user, "alice");
});

test("a stream on which nobody logs in is ended", async () => {
  const sasl = new SaslAuthentication({
    admission: admitAs("name"),
    impersonation: new Map(),
    groupsOf: async () => [],
    staleMs: 1000,
    handshakeMs: 1,
    nowMs: () => 0,
  });
  const silent = login(sasl);
  await silent.done;
  assert.deepEqual(silent.sent, []);
});

test("a proved user gets only the claimed groups whose members it may impersonate", async () => {
  const impersonation = new Map([
    ["host", { users: ["*"], groups: [] }],
    ["lead", { users: ["bob"], groups: ["team"] }],
  ]);
  const groupsOf = async (user: string, isMember = false) => {
    const sasl = authentication(undefined, { impersonation, admission: checking(() => true) });
    await login(sasl, "test", isMember).say({ text: `\0${user}\0x`, groups: "4000\0team" });
    return sasl.callerOf("id-1", HERE).groups;
  };
  assert.equal(await groupsOf("alice"), undefined);
  assert.deepEqual(await groupsOf("lead"), ["team"]);
  assert.deepEqual(await groupsOf("host"), ["4000", "team"]);
  assert.deepEqual(await groupsOf("alice", true), ["4000", "team"]);
});
