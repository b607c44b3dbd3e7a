import assert from "node:assert/strict";
import { test } from "node:test";
import { NETWORKS } from "../../base/conf/networks.ts";
import { inNetworks } from "../../base/world/addresses.ts";
import type { Trust } from "../tls/acceptor.ts";
import { type AdmissionRules, CheckedAdmission } from "./admission.ts";
import { NO_PASSWORD } from "./login_exchange.ts";

const admission = (rules: Partial<AdmissionRules> = {}) =>
  new CheckedAdmission({
    ...{ key: () => null, checkPassword: async () => null, passwordName: "token" },
    tokenNamed: async () => ({ password: "hash", proof: "user" }),
    isTrusted: inNetworks(["10.1.0.0/16", "fd00::1"]),
    ...{ provesAccounts: true, isUpgrading: () => false, ...rules },
  });
const from = (peer: string, trust: Trust = "plain") => ({ peer, local: "10.1.0.1:19998", trust });
const claim = (peer: string, trust?: Trust, secretName: string | null = null) => ({
  ...{ user: "root", password: NO_PASSWORD, secretName },
  from: from(peer, trust),
});

test("a bare name counts only from a listed network, and its refusal has the line to add", async () => {
  for (const peer of ["10.1.2.3:5", "[::ffff:10.1.2.3]:5", "[fd00::1]:5"])
    assert.deepEqual(await admission().verify(claim(peer)), { proof: "name" });
  const line = /rockpool\.security\.trusted\.hosts=10\.2\.0\.7$/;
  await assert.rejects(admission().verify(claim("[::ffff:10.2.0.7]:5")), { message: line });
  assert.throws(() => admission().verifyAnonymous(from("10.2.0.7:5")), { message: line });
  await assert.rejects(
    admission().verify(claim("10.2.0.7:5", "plain", "key.1")),
    /another cluster key/,
  );
  await assert.rejects(
    admission({ isTrusted: null }).verify(claim("10.1.2.3:5")),
    /no valid token/,
  );
});

test("an upgrade admits no more than the release before did", async () => {
  const upgrading = admission({ isUpgrading: () => true });
  assert.deepEqual(await upgrading.verify(claim("10.2.0.7:5")), { proof: "upgrade" });
  assert.deepEqual(await upgrading.verify(claim("10.2.0.7:5", "encrypted")), { proof: "name" });
});

test("with TLS, the hash of a token opens nothing", async () => {
  const ask = (trust: Trust) => admission().secretOf("token.1", "ann", from("10.2.0.7:5", trust));
  assert.notEqual(await ask("plain"), null);
  assert.equal(await ask("encrypted"), null);
});

test("trusted hosts are addresses and networks", () => {
  assert.deepEqual(NETWORKS.parse("10.0.0.1, 10.1.0.0/16,::1,fd00::/8"), [
    "10.0.0.1",
    "10.1.0.0/16",
    "::1",
    "fd00::/8",
  ]);
  for (const text of [
    "host",
    "*",
    "10.0.0",
    "10.0.0.256",
    "010.0.0.1",
    "10.0.0.0/33",
    "10.0.0.0/",
    "1::2::3",
  ])
    assert.equal(NETWORKS.parse(text), null, text);
});
