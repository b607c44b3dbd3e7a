import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import {
  type AclAction,
  type AclEntry,
  type AclEntryType,
  aclEntryText,
  allAclEntries,
  parseAclEntries,
} from "../../base/common/acl.ts";
import { isRockpoolError } from "../../base/common/errors.ts";
import { ACL_NAMES_MAX } from "../../base/common/limits.ts";
import {
  type AccessList,
  allowedBits,
  changeLists,
  checkAclChange,
  defaultAclOf,
  extendedEntries,
  type InodeLists,
  inheritedList,
  withMode,
} from "./acl.ts";

const plain = (mode: number): InodeLists => ({ access: { mode, extended: null }, default: null });

function entriesOf({ access, default: inherited }: InodeLists): readonly AclEntry[] {
  const acl = extendedEntries(access.extended, false);
  return allAclEntries({ mode: access.mode, acl, defaultAcl: defaultAclOf(inherited) });
}
const textOf = (lists: InodeLists) => entriesOf(lists).map(aclEntryText).join(",");

function change(before: InodeLists, action: AclAction, text = ""): InodeLists {
  const options = { hasBits: action !== "REMOVE", isDefault: false };
  const entries = text === "" ? [] : parseAclEntries(text, options);
  checkAclChange(action, entries);
  return changeLists(before, action, entries);
}

/** Mode, steps of `setfacl`, and the expected output of `getfacl`. */
const CASES: readonly (readonly [number, readonly (readonly [AclAction, string?])[], string])[] = [
  [0o640, [["MODIFY", "user:t:rwx"]], "user::rw-,group::r--,other::---,user:t:rwx,mask::rwx"],
  // Without a mask entry, the mask is computed from the entries that it limits.
  [0o640, [["MODIFY", "group:g:-w-"]], "user::rw-,group::r--,other::---,group:g:-w-,mask::rw-"],
  [
    0o640,
    [["MODIFY", "user:t:rwx,mask::r--"]],
    "user::rw-,group::r--,other::---,user:t:rwx,mask::r--",
  ],
  // An entry that the mask does not limit leaves it unchanged.
  [
    0o640,
    [
      ["MODIFY", "user:t:rwx,mask::r--"],
      ["MODIFY", "user::rwx,other::rwx"],
    ],
    "user::rwx,group::r--,other::rwx,user:t:rwx,mask::r--",
  ],
  [
    0o640,
    [
      ["MODIFY", "user:t:rwx,mask::r--"],
      ["MODIFY", "group::r-x"],
    ],
    "user::rw-,group::r-x,other::---,user:t:rwx,mask::rwx",
  ],
  // Without named entries there is no mask.
  [0o640, [["MODIFY", "mask::---"]], "user::rw-,group::r--,other::---"],
  [
    0o640,
    [
      ["MODIFY", "user:t:rwx,user:s:r--"],
      ["REMOVE", "user:t"],
    ],
    "user::rw-,group::r--,other::---,user:s:r--,mask::r--",
  ],
  [
    0o640,
    [
      ["MODIFY", "user:t:rwx"],
      ["REMOVE", "user:t,mask"],
    ],
    "user::rw-,group::r--,other::---",
  ],
  [0o640, [["REMOVE", "user:nobody"]], "user::rw-,group::r--,other::---"],
  [
    0o777,
    [
      ["MODIFY", "user:t:rwx"],
      ["REPLACE", "user::r--,group::r--,other::---,group:g:--x"],
    ],
    "user::r--,group::r--,other::---,group:g:--x,mask::r-x",
  ],
  [0o640, [["MODIFY", "user:t:rwx"], ["REMOVE_ALL"]], "user::rw-,group::r--,other::---"],
  // A default list starts as a copy of the access list.
  [
    0o750,
    [["MODIFY", "default:user:t:rwx"]],
    "user::rwx,group::r-x,other::---,default:user::rwx,default:group::r-x,default:other::---,default:user:t:rwx,default:mask::rwx",
  ],
  [
    0o750,
    [
      ["MODIFY", "default:other::r--"],
      ["REMOVE", "default:other"],
    ],
    "user::rwx,group::r-x,other::---,default:user::rwx,default:group::r-x,default:other::---",
  ],
  [0o750, [["REMOVE", "default:user:t"]], "user::rwx,group::r-x,other::---"],
  [
    0o750,
    [["MODIFY", "default:other::r--"], ["REMOVE_DEFAULT"]],
    "user::rwx,group::r-x,other::---",
  ],
  // REPLACE replaces only the list that entries are given for.
  [
    0o750,
    [
      ["MODIFY", "user:t:r--,default:user:t:r--"],
      ["REPLACE", "default:user::rwx,default:group::---,default:other::---"],
    ],
    "user::rwx,group::r-x,other::---,user:t:r--,mask::r-x,default:user::rwx,default:group::---,default:other::---",
  ],
  // A mask for one list does not change that of the other.
  [
    0o700,
    [["MODIFY", "user:t:r-x,default:mask::---,default:user:t:rwx"]],
    "user::rwx,group::---,other::---,user:t:r-x,mask::r-x,default:user::rwx,default:group::---,default:other::---,default:user:t:rwx,default:mask::---",
  ],
];

test("changeLists() applies changes as setfacl does", () => {
  for (const [mode, steps, expected] of CASES) {
    const after = steps.reduce((lists, [action, text]) => change(lists, action, text), plain(mode));
    assert.equal(textOf(after), expected);
  }
});

test("changes that would leave an invalid list are refused, with a remedy", () => {
  const extended = change(plain(0o750), "MODIFY", "user:t:rwx,default:user:t:rwx");
  const many = Array.from({ length: ACL_NAMES_MAX + 1 }, (_, at) => `user:u${at}:r--`).join(",");
  const refused: readonly (readonly [AclAction, string, RegExp])[] = [
    ["REMOVE", "other", /entry for other cannot be removed/],
    ["REMOVE", "mask", /mask::--- cannot be removed while there are named/],
    ["REMOVE", "default:mask", /default:mask::--- cannot be removed while/],
    ["REPLACE", "user::rwx,user:t:rwx", /Missing: group, other/],
    [
      "REPLACE",
      "user:t:rwx,default:user::rwx,default:group::rwx,default:other::rwx",
      /Missing: user/,
    ],
    ["REPLACE", "default:user:t:rwx", /Missing: user, group, other/],
    ["REPLACE", "", /Missing: user, group, other/],
    ["MODIFY", many, /cannot have 102 named/],
  ];
  for (const [action, text, message] of refused)
    assert.throws(
      () => change(extended, action, text),
      (error) =>
        isRockpoolError(error, "INVALID_ARGUMENT") &&
        message.test(error.message) &&
        error.remedy !== "",
      `${action} ${text}`,
    );
  const name = (subject: string): AclEntry[] => [
    { type: "NAMED_USER", subject, bits: 7, isDefault: false },
  ];
  for (const subject of ["", "a:b", "a,b", "a\nb", " a", "a".repeat(200)])
    assert.throws(() => checkAclChange("MODIFY", name(subject)), /An ACL entry/, subject);
  assert.throws(
    () => checkAclChange("MODIFY", [{ ...name("a")[0], bits: 8 } as AclEntry]),
    /allows 8/,
  );
});

test("inheritedList() limits the default list by the mode of the new inode", () => {
  const inherit = (text: string, mode: number) => {
    const { default: inherited } = change(plain(0o750), "MODIFY", text);
    assert.ok(inherited !== null);
    return textOf({ access: inheritedList(inherited, mode), default: null });
  };
  assert.equal(inherit("default:other::rwx", 0o644), "user::rw-,group::r--,other::r--");
  const withName = "default:user:k:rwx";
  // The requested group bits limit the mask.
  assert.equal(inherit(withName, 0o644), "user::rw-,group::r-x,other::---,user:k:rwx,mask::r--");
  assert.equal(inherit(withName, 0o700), "user::rwx,group::r-x,other::---,user:k:rwx,mask::---");
});

test("withMode() lets chmod take access from a named user", () => {
  const { access } = change(plain(0o640), "MODIFY", "user:t:rwx");
  const closed = { mode: 0o600, extended: withMode(access.extended, 0o600) };
  assert.equal(allowedBits({ user: "t", groups: [] }, "g", closed), 0);
  assert.equal(withMode(null, 0o600), null);
});

const NAMES = ["a", "b", "c"] as const;
const bits = fc.integer({ min: 0, max: 7 });
const someNames = fc.dictionary(fc.constantFrom(...NAMES), bits);
const anyList = fc.record({
  mode: fc.integer({ min: 0, max: 0o777 }),
  users: someNames,
  groups: someNames,
  mask: bits,
});

test("allowedBits() agrees with the rules of POSIX.1e, bit by bit", async () => {
  const property = fc.property(
    anyList,
    fc.constantFrom(...NAMES),
    fc.subarray([...NAMES]),
    ({ mode, users, groups, mask }, user, memberships) => {
      const given = [
        ...Object.entries(users).map(([name, allowed]) => ["user", name, allowed] as const),
        ...Object.entries(groups).map(([name, allowed]) => ["group", name, allowed] as const),
      ];
      const text = given.map(([type, name]) => `${type}:${name}:---`).join(",");
      let list: AccessList = plain(mode).access;
      if (text !== "") {
        const entries = parseAclEntries(text, { hasBits: true, isDefault: false });
        const asked = entries.map((one, at) => ({ ...one, bits: given[at]?.[2] ?? 0 }));
        const bound: AclEntry = { type: "MASK", subject: "", bits: mask, isDefault: false };
        list = changeLists(plain(mode), "MODIFY", [...asked, bound]).access;
      }
      const bound = given.length === 0 ? 7 : mask;
      for (const bit of [4, 2, 1]) {
        const has = (allowed: number) => (allowed & bit) !== 0;
        const ofGroups = given.filter(
          ([type, name]) => type === "group" && memberships.includes(name as "a"),
        );
        const isOwningGroup = memberships.includes("c");
        const named = given.find(([type, name]) => type === "user" && name === user);
        let expected: boolean;
        if (named !== undefined) expected = has(named[2]) && has(bound);
        else if (isOwningGroup || ofGroups.length > 0)
          expected =
            has(bound) &&
            ((isOwningGroup && has(mode >> 3)) || ofGroups.some(([, , allowed]) => has(allowed)));
        else expected = has(mode);
        const actual = allowedBits({ user, groups: memberships }, "c", list);
        assert.equal(has(actual), expected);
      }
    },
  );
  await fc.assert(property, { numRuns: 500 });
});

test("changeLists() leaves valid lists after random changes", async () => {
  const type = fc.constantFrom<AclEntryType>(
    ...(["OWNING_USER", "NAMED_USER", "OWNING_GROUP", "NAMED_GROUP", "MASK", "OTHER"] as const),
  );
  const entry = fc
    .record({ type, subject: fc.constantFrom(...NAMES), bits, isDefault: fc.boolean() })
    .map((one): AclEntry => (one.type.startsWith("NAMED") ? one : { ...one, subject: "" }));
  const action = fc.constantFrom<AclAction>("REPLACE", "MODIFY", "REMOVE", "REMOVE_ALL");
  const step = fc.record({ action, entries: fc.array(entry, { minLength: 1, maxLength: 4 }) });
  const property = fc.property(fc.array(step), (steps) => {
    let lists = plain(0o640);
    for (const { action: asked, entries } of steps) {
      try {
        checkAclChange(asked, entries);
        lists = changeLists(lists, asked, entries);
      } catch (error) {
        if (!isRockpoolError(error, "INVALID_ARGUMENT")) throw error;
      }
      for (const list of [lists.access, lists.default]) {
        if (list === null || list.extended === null) continue;
        const { users, groups } = list.extended;
        assert.ok(users.length + groups.length > 0, "a mask has something to bound");
        for (const names of [users, groups].map((one) => one.map(({ name }) => name)))
          assert.deepEqual(names, [...new Set(names)].sort());
      }
      // setfacl accepts the output of getfacl, and gives the same list.
      assert.deepEqual(changeLists(plain(0), "REPLACE", entriesOf(lists)), lists);
    }
  });
  await fc.assert(property, { numRuns: 300 });
});
