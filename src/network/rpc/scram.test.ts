import assert from "node:assert/strict";
import { test } from "node:test";
import { ScramClient, ScramServer, scramNameIn } from "./scram.ts";

test("the client computes the example of RFC 7677", () => {
  const nonce = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
  const client = new ScramClient({ name: "user", password: "pencil" }, "rOprNGfwEbeRWgbNEkqO");
  assert.equal(client.first, "n,,n=user,r=rOprNGfwEbeRWgbNEkqO");
  assert.equal(
    client.answer(`r=${nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096`),
    `c=biws,r=${nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=`,
  );
  assert.ok(client.isProvedBy("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="));
});

test("each side accepts only the same password, and no recorded message", () => {
  const secret = { name: "key.1", password: "right" };
  const client = new ScramClient(secret);
  assert.equal(scramNameIn(client.first), "key.1");
  assert.ok(!client.isProvedBy(""), "a server that skips the challenge has proved nothing");
  const server = new ScramServer("right", client.first);
  const final = client.answer(server.first) ?? "";
  assert.ok(client.isProvedBy(server.answer(final) ?? ""));
  assert.equal(new ScramServer("right", client.first).answer(final), null);
  const other = new ScramServer("wrong", client.first);
  assert.equal(other.answer(client.answer(other.first) ?? ""), null);
  assert.equal(new ScramClient(secret).answer(server.first), null, "another client's challenge");
  assert.equal(client.answer(server.first.replace("i=4096", "i=1")), null);
});
