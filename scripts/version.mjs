/**
 * Copies the version in package.json into the manifests of other tools. `npm version` runs it:
 *
 *   npm version 1.2.0 --no-git-tag-version
 */
import { readFileSync, writeFileSync } from "node:fs";
import { VERSION_COPIES } from "./version_copies.mjs";
import "./help.mjs";

const { version } = JSON.parse(readFileSync("package.json", "utf8"));
for (const { path, pattern } of VERSION_COPIES)
  writeFileSync(path, readFileSync(path, "utf8").replace(pattern, version));
