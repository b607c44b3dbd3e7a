import assert from "node:assert/strict";
import { test } from "node:test";
import { parseAccounts } from "./accounts.ts";

test("parseAccounts() reads /etc/passwd and /etc/group, and skips what is no account", () => {
  const text = "root:x:0:0:root:/root:/bin/bash\nstaff:x:50:ann,bob\n+::::::\n# comment\n";
  assert.deepEqual(parseAccounts(text), [
    { name: "root", id: 0 },
    { name: "staff", id: 50 },
  ]);
});
