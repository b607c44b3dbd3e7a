/** Collects the licence notices of the packages that esbuild has put into bundles. */
import { readdirSync, readFileSync } from "node:fs";

export const NOTICES_FILE = "THIRD_PARTY_NOTICES.txt";

const PACKAGE_FOLDER = /^.*node_modules\/(@[^/]+\/)?[^/]+/;
const LEGAL_FILE = /^(licen[cs]e|copying|notice)/i;
const HEADING = "The files in this folder contain code of the following packages.";
const RULE = `\n\n${"=".repeat(80)}\n`;

/**
 * @param metafiles of the builds
 * @param otherFolders packages whose code arrives without esbuild's knowledge
 * @throws when a package has no licence text
 */
export function noticesOf(metafiles, otherFolders) {
  const bundled = metafiles
    .flatMap(({ outputs }) => Object.values(outputs))
    .flatMap(({ inputs }) => Object.keys(inputs))
    .flatMap((path) => PACKAGE_FOLDER.exec(path)?.[0] ?? []);
  const notices = [...new Set([...bundled, ...otherFolders])].map(noticeOf).sort();
  return `${[HEADING, ...new Set(notices)].join(RULE)}\n`;
}

function noticeOf(folder) {
  const read = (file) => readFileSync(`${folder}/${file}`, "utf8").trim();
  const { name, version, license = "see below" } = JSON.parse(read("package.json"));
  const texts = readdirSync(folder)
    .filter((file) => LEGAL_FILE.test(file))
    .sort()
    .map(read);
  if (texts.length === 0) {
    // Only this licence has no copyright line of its own to reproduce.
    if (license !== "Apache-2.0")
      throw new Error(`${folder} has no licence file: keep it out of the bundles`);
    texts.push("Licensed under the Apache License, Version 2.0, whose text is in LICENSE.");
  }
  return [`${name} ${version} (${license})`, ...texts].join("\n\n");
}
