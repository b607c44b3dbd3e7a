/**
 * The image of deploy/Dockerfile runs a master and a worker as deploy/compose.yaml sets them up, and
 * its health checks say when both are ready.
 */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { skipReason } from "./hosts.ts";
import { Image } from "./image.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-image-"));
after(() => rmSync(folder, { recursive: true, force: true }));

const SCRIPT = `
$ENTRYPOINT security key
$ENTRYPOINT master >/tmp/master.log 2>&1 &
$ENTRYPOINT worker >/tmp/worker.log 2>&1 &
until node -e "$MASTER_HEALTH" && node -e "$WORKER_HEALTH"; do sleep 0.3; done
echo hello >/tmp/hello
rockpool fs copyFromLocal /tmp/hello /hello
rockpool fs persist /hello >/dev/null
cat /srv/under/hello
$ENTRYPOINT fs ls -f / | wc -l
`;

test("the image runs a cluster", { skip: skipReason() }, () => {
  const image = new Image(folder, ".");
  image.build("deploy/Dockerfile");
  const compose = readFileSync("deploy/compose.yaml", "utf8");
  const settings = [...compose.matchAll(/^ +((?:ALLUXIO|ROCKPOOL)_\w+): (.+)$/gm)].map(
    ([, name = "", value = ""]) => [name, value.replace(/master-\d/g, "localhost")] as const,
  );
  const checks = [...compose.matchAll(/\["CMD", "node", "-e", "(.+)"\]/g)].map(([, code]) => code);
  const [MASTER_HEALTH = "", WORKER_HEALTH = ""] = checks;
  assert.equal(checks.length, 2);
  const { status, output } = image.run(`timeout 120 sh -c '${SCRIPT}'`, {
    ...Object.fromEntries(settings),
    ALLUXIO_MASTER_EMBEDDED_JOURNAL_ADDRESSES: "localhost:19200",
    MASTER_HEALTH,
    WORKER_HEALTH,
  });
  assert.match(output, /^hello$/m, output);
  assert.equal(status, 0, output);
});
