/**
 * Settings in deploy/ exist and have an effect: variables of the Compose file, and properties of the
 * Helm chart.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { environmentAssignments, variablesWithoutEffect } from "../src/base/conf/environment.ts";
import { supportOf } from "../src/base/conf/property_support.ts";

const read = (path: string) => readFileSync(`deploy/${path}`, "utf8");

function requireHonoured(names: readonly string[]): void {
  assert.notEqual(names.length, 0);
  for (const name of names) assert.match(supportOf(name).kind, /^(honoured|handed)$/, name);
}

test("the Compose file sets only variables that have an effect", () => {
  const variables = [
    ...read("compose.yaml").matchAll(/^ +((?:ALLUXIO|ROCKPOOL)_\w+): (.+)$/gm),
  ].map(([, name = "", value = ""]) => [name, value] as const);
  assert.deepEqual(variablesWithoutEffect(variables.map(([name]) => name)), []);
  requireHonoured(environmentAssignments(Object.fromEntries(variables)).map(({ name }) => name));
});

test("the Helm chart sets only properties that have an effect", () => {
  const properties = [
    ...read("helm/rockpool/templates/site.yaml").matchAll(/^ +((?:alluxio|rockpool)\.[\w.]+)=/gm),
  ];
  requireHonoured(properties.map(([, name = ""]) => name));
  const variables = ["masters", "workers"].flatMap((page) =>
    [...read(`helm/rockpool/templates/${page}.yaml`).matchAll(/name: (ALLUXIO_\w+)/g)].map(
      ([, name = ""]) => name,
    ),
  );
  assert.deepEqual(variables, ["ALLUXIO_MASTER_HOSTNAME", "ALLUXIO_WORKER_HOSTNAME"]);
  assert.deepEqual(variablesWithoutEffect(variables), []);
});

test("the variable that Kubernetes sets for the chart's S3 Service is no property", () => {
  assert.deepEqual(environmentAssignments({ ROCKPOOL_S3_PORT: "tcp://10.0.0.1:39999" }), []);
  assert.equal(environmentAssignments({ ROCKPOOL_S3_PORT: "39999" })[0]?.name, "rockpool.s3.port");
});
