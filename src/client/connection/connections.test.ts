import assert from "node:assert/strict";
import { createServer } from "node:net";
import { test } from "node:test";
import { isRockpoolError } from "../../base/common/errors.ts";
import { MasterClient } from "../master_client.ts";
import { connectMasters } from "./connections.ts";

/** A port on which a server listened a moment ago. */
async function deadPort(): Promise<number> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const address = server.address();
  await new Promise((resolve) => server.close(resolve));
  return typeof address === "object" ? (address?.port ?? 0) : 0;
}

test("masters of which none ever answered are given up early, with what to check", async () => {
  const dead = `127.0.0.1:${await deadPort()}`;
  for (const addresses of [[dead], [dead, `127.0.0.1:${await deadPort()}`]]) {
    const port = connectMasters({
      addresses,
      auth: { kind: "none" },
      callTimeoutMs: 2 ** 31 - 1,
      firstAnswerMs: 200,
    });
    await assert.rejects(
      new MasterClient(port).workers(null),
      (error) =>
        isRockpoolError(error, "UNAVAILABLE") &&
        error.message.includes(dead) &&
        /^Check that/.test(error.remedy),
    );
    await port.close();
  }
});
