import assert from "node:assert/strict";
import dns from "node:dns/promises";
import { test } from "node:test";
import { resolvePrincipal } from "./hdfs_login.ts";

test("_HOST is the fully qualified name, or the short one where there is none", async (t) => {
  const names: Record<string, string> = {
    node1: "Node1.Example.com",
    laptop: "localhost.localdomain",
  };
  t.mock.method(dns, "lookup", async (address: string) => ({ address }));
  t.mock.method(dns, "lookupService", async (address: string) => {
    if (address in names) return { hostname: names[address] };
    throw new Error("ENOTFOUND");
  });
  assert.equal(await resolvePrincipal("a/_HOST@REALM", "node1"), "a/node1.example.com@REALM");
  for (const host of ["laptop", "unknown", "node2.example.com"])
    assert.equal(await resolvePrincipal("a/_HOST@REALM", host), `a/${host}@REALM`);
});
