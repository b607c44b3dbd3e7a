import assert from "node:assert/strict";
import { test } from "node:test";
import { translated } from "./local/local_errors.ts";
import { errorOfObject, s3Error } from "./s3/s3_errors.ts";

test("a file that is too large for a store is not blamed on its free space", () => {
  const local = (code: string) => translated({ code }, "write", "/f").remedy;
  const bucket = (Code: string) => s3Error("write /f", errorOfObject({ Code }), []).remedy;
  for (const remedy of [local("EFBIG"), bucket("EntityTooLarge")]) assert.match(remedy, /split it/);
  for (const remedy of [local("ENOSPC"), bucket("QuotaExceeded")]) assert.match(remedy, /^Free/);
});
