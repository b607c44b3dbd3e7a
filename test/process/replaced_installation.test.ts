/**
 * Daemons whose installation is removed while they run, as an upgrade does.
 * @module
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { FileSystem } from "../../src/client/file_system.ts";
import { freePortOffset } from "../../src/tools/local/free_ports.ts";
import { BUCKET, bucketSettings } from "../services/cold_data.ts";
import { S3Server } from "../services/s3_servers.ts";

test("daemons open their first bucket after their files are gone", {
  skip: S3Server.missing() ?? false,
}, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-installed-"));
  const [installed, dir] = [join(folder, "opt"), join(folder, "data")];
  for (const name of ["bin", "conf", "dist", "package.json"])
    cpSync(name, join(installed, name), {
      recursive: true,
      filter: (path) => path !== "dist/tests",
    });
  symlinkSync(resolve("node_modules"), join(installed, "node_modules"));
  const env = { ...process.env, ALLUXIO_HOME: folder };
  const local = (root: string, ...words: string[]) =>
    promisify(execFile)(join(root, "bin/rockpool"), ["local", ...words, "--dir", dir], { env });
  const server = await S3Server.start(BUCKET);
  const offset = await freePortOffset(1, 1);
  t.after(async () => {
    await local(".", "stop");
    await server.stop();
    rmSync(folder, { recursive: true });
  });
  await local(installed, "start", "--masters", "1", "--workers", "1", "--port-offset", `${offset}`);
  rmSync(installed, { recursive: true });

  const files = await FileSystem.connect({ masters: [`localhost:${19_998 + offset}`] });
  try {
    const settings = Object.entries(bucketSettings(server.endpoint));
    const properties = new Map(settings.filter(([name]) => !name.endsWith("root.ufs")));
    await files.mount("/bucket", `s3://${BUCKET}/`, { properties });
    const content = randomBytes(2 << 20);
    await files.writeFile("/bucket/file", content, { writeType: "THROUGH" });
    assert.ok(content.equals(await files.readFile("/bucket/file")));
  } finally {
    await files.close();
  }
});
