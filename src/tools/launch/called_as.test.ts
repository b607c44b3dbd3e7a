import assert from "node:assert/strict";
import { test } from "node:test";
import { asCalled, calledAs } from "./called_as.ts";

const at = (script: string, env = {}, installation = "/opt/rockpool") =>
  calledAs({ script, cwd: "/opt/rockpool", env: { PATH: "/bin:/usr/bin", ...env }, installation });

test("calledAs() returns the command that the user typed", () => {
  assert.equal(at("/opt/rockpool/bin/alluxio"), "bin/alluxio");
  assert.equal(at("/opt/rockpool/dist/cli.cjs"), null);
  assert.equal(at("/usr/bin/rockpool"), "rockpool");
  assert.equal(at("/srv/rockpool/bin/rockpool"), "/srv/rockpool/bin/rockpool");
  assert.equal(at("/x/node_modules/.bin/alluxio", { npm_command: "exec" }), "npx alluxio");
  assert.equal(
    at("/x/node_modules/rockpool/dist/main.js", {}, "/x/node_modules/rockpool"),
    "npx alluxio",
  );
});

test("asCalled() leaves paths alone", () => {
  assert.equal(asCalled("bin/rockpool init format", null), "bin/rockpool init format");
  const text = "Run `bin/rockpool init format`, not /x/bin/alluxio fs; see bin/alluxio.";
  assert.equal(
    asCalled(text, "npx alluxio"),
    "Run `npx alluxio init format`, not /x/bin/alluxio fs; see bin/alluxio.",
  );
});
