import assert from "node:assert/strict";
import { test } from "node:test";
import { isForEdgeOnly, tenantOf, verifyToken } from "../../src/front_ends/edge/tokens.ts";
import { signToken } from "./sign.ts";

const SIGNED = { secret: "s".repeat(32), user: "ann", ttlMs: 60_000 };
const INVALID = { status: "INVALID_ARGUMENT" };
const verified = (token: string) => verifyToken(token, Buffer.from(SIGNED.secret), Date.now());

test("no id widens the path of a token, and odd names stay names", async () => {
  for (const id of ["", ".", "..", "/", "./", "7/..", "7/"]) {
    await assert.rejects(signToken({ ...SIGNED, folder: `/users/${id}` }), INVALID, id);
    await assert.rejects(signToken({ ...SIGNED, file: `/users/${id}/photo` }), INVALID, id);
  }
  for (const folder of ["/", "/users/...", "/users/.a", "/users/a.", "/users/\n", "/users/.\n"])
    assert.equal(verified(await signToken({ ...SIGNED, folder }))?.scope?.path, folder);
});

test("a limit of uploads has a prefix of its own, and is for the edge alone", async () => {
  for (const more of [{}, { folder: "/a" }]) {
    const token = await signToken({ ...SIGNED, ...more, writeBytesMax: 0 });
    const bearer = verified(token) ?? assert.fail();
    assert.deepEqual([bearer.writeBytesMax, bearer.scope?.path], [0, Object(more).folder]);
    assert.ok(token.startsWith("rp3.") && isForEdgeOnly(bearer));
    for (const prefix of ["rp1", "rp2"]) assert.equal(verified(prefix + token.slice(3)), null);
  }
  for (const writeBytesMax of [undefined, -1, 0.5, Number.NaN])
    await assert.rejects(signToken({ ...SIGNED, writeBytesMax }), INVALID);
});

test("tokens for the same user and path are one tenant", async () => {
  const tenant = async (more: object) => tenantOf(await signToken({ ...SIGNED, ...more }));
  assert.equal(await tenant({ folder: "/a" }), await tenant({ folder: "/a", ttlMs: 5 }));
  const signed = await Promise.all(
    [{}, { folder: "/a" }, { file: "/b" }, { user: "bob" }].map(tenant),
  );
  assert.equal(new Set([...signed, ...[null, "stored", "rp1.odd"].map(tenantOf)]).size, 7);
});
