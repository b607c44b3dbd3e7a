import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { AclEntry, AclEntryType } from "../../base/common/acl.ts";
import { PAcl, PAclEntryType } from "../proto/gen/file_system_master.ts";
import {
  aclEntryFromWire,
  aclEntryToWire,
  aclFromWire,
  aclToWire,
  defaultAclFromWire,
  defaultAclToWire,
} from "./wire_acl.ts";

const entryOf = (isDefault: boolean) =>
  fc
    .record({
      type: fc.constantFrom<AclEntryType>("NAMED_USER", "NAMED_GROUP", "MASK"),
      subject: fc.string({ minLength: 1 }),
      bits: fc.integer({ min: 0, max: 7 }),
    })
    .map(
      (one): AclEntry => ({ ...one, subject: one.type === "MASK" ? "" : one.subject, isDefault }),
    );
const inode = { owner: "alice", group: "staff" };
/** Encodes and decodes a list, as on its way to the other side. */
const sent = (acl: Parameters<typeof PAcl.encode>[0]) => PAcl.decode(PAcl.encode(acl));

test("lists come over the wire as they are", async () => {
  const mode = fc.integer({ min: 0, max: 0o777 });
  const own = fc.property(mode, fc.array(entryOf(false)), (bits, entries) => {
    assert.deepEqual(aclFromWire(sent(aclToWire(inode, bits, entries))), entries);
  });
  await fc.assert(own);
  const inherited = fc.property(mode, fc.array(entryOf(true)), (bits, entries) => {
    const wire = defaultAclToWire(inode, { mode: bits, entries });
    assert.ok(wire !== undefined);
    assert.deepEqual(defaultAclFromWire(sent(wire)), { mode: bits, entries });
  });
  await fc.assert(inherited);
});

test("no default list is sent when there is none, and Alluxio's empty one is none", () => {
  assert.equal(defaultAclToWire(inode, null), undefined);
  assert.equal(defaultAclFromWire(undefined), null);
  assert.equal(
    defaultAclFromWire(sent({ isDefault: true, isDefaultEmpty: true, mode: 0o755 })),
    null,
  );
});

test("aclEntryFromWire() refuses an entry of nobody", () => {
  assert.throws(() => aclEntryFromWire({ actions: [] }), /ACL entry/);
  const entry = aclEntryToWire({ type: "MASK", subject: "", bits: 5, isDefault: false });
  assert.equal(entry.type, PAclEntryType.Mask);
});
