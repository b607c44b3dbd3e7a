import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../base/common/errors.ts";
import { type ConnectOptions, FileSystem } from "./file_system.ts";
import type { MasterPort, WorkerPort } from "./ports.ts";

const ifUnchanged = { path: "/f", id: 1n };

/** A client whose masters fail each question for a status, and the methods that it calls. */
function clientOf(refusal: RockpoolError, options: Partial<ConnectOptions> = {}) {
  const called: string[] = [];
  const unary = async ({ path }: { readonly path: string }) => {
    const name = path.slice(path.lastIndexOf("/") + 1);
    called.push(name);
    if (name === "GetStatus") throw refusal;
    return {};
  };
  const files = FileSystem.over(options, { unary } as unknown as MasterPort, {} as WorkerPort);
  return { files, called };
}

test("only a change with ifUnchanged is compared with the store, unless the caller does it", async () => {
  const missing = new RockpoolError("NOT_FOUND", "It is gone");
  const usual = clientOf(missing);
  await usual.files.delete("/f");
  await usual.files.delete("/f", { ifUnchanged });
  assert.deepEqual(usual.called, ["Remove", "GetStatus", "Remove"]);
  const own = clientOf(missing, { comparesWithStore: false });
  await own.files.delete("/f", { ifUnchanged });
  assert.deepEqual(own.called, ["Remove"]);
});

test("a change with ifUnchanged is not sent when the comparison fails", async () => {
  const { files, called } = clientOf(new RockpoolError("UNAVAILABLE", "No master leads"));
  await assert.rejects(files.delete("/f", { ifUnchanged }), { status: "UNAVAILABLE" });
  assert.deepEqual(called, ["GetStatus"]);
});
