/** The licence notices of the build, compared with its source maps. */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";

const read = (path: string) => readFileSync(path, "utf8");

function mappedPackages(): readonly string[] {
  const folders = readdirSync("dist")
    .filter((name) => /^(main|cli|client|chunk-.*|.*_thread)\.c?js\.map$/.test(name))
    .flatMap((name): string[] => JSON.parse(read(`dist/${name}`)).sources)
    .flatMap((path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []);
  // A package's own source map may name folders of its authors' build.
  return [...new Set(folders)]
    .map((folder) => `dist/${folder}`)
    .filter((folder) => existsSync(`${folder}/package.json`));
}

test("every bundled package is named with its version and its licence text", () => {
  const notices = read("dist/THIRD_PARTY_NOTICES.txt");
  const mapped = mappedPackages();
  assert.ok(mapped.some((folder) => folder.endsWith("/pino")));
  const unmapped = ["preact", "uplot", "assemblyscript"].map((name) => `node_modules/${name}`);
  for (const folder of [...mapped, ...unmapped]) {
    const { name, version } = JSON.parse(read(`${folder}/package.json`));
    assert.ok(notices.includes(`\n${name} ${version} (`), name);
    for (const file of [`${folder}/LICENSE`, `${folder}/NOTICE`].filter(existsSync))
      assert.ok(notices.includes(read(file).trim()), file);
  }
});

test("the libraries of Azure and Google stay outside the bundles", () => {
  assert.deepEqual(
    mappedPackages().filter((folder) => /@azure|google-auth/.test(folder)),
    [],
  );
});
