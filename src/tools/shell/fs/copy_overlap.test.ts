import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import { refuseOverlap } from "./copy_overlap.ts";
import type { Place } from "./copy_places.ts";

const root = mkdtempSync(join(tmpdir(), "rockpool-copy-overlap-"));
after(() => rmSync(root, { recursive: true }));

const CASES = [
  { files: "a/b/b/f a/b/b/b/f", sources: "a/b/b", into: "a", isRefused: true },
  { files: "a/b/b/f", sources: "a/b/b", into: "a", isRefused: false },
  { files: "a/b/f a/b/b/f", sources: "a/b/b a/b/f", into: "a", isRefused: true },
  { files: "a/b/f a/b/b/g", sources: "a/b/b a/b/f", into: "a", isRefused: false },
  { files: "a/x/f a/y/f", sources: "a/x/f a/y/f", into: "a/y", isRefused: true },
  { files: "a/x/f a/y/g", sources: "a/x/f a/y/g", into: "a", isRefused: false },
];

for (const { files, sources, into, isRefused } of CASES)
  test(`a copy of ${sources} into ${into} among ${files} is ${isRefused ? "refused" : "allowed"}`, async () => {
    const folder = mkdtempSync(join(root, "case-"));
    const place = (path: string): Place => ({ kind: "local", path: join(folder, path) });
    for (const { path } of files.split(" ").map(place)) {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, path);
    }
    const { signal } = new AbortController();
    const checked = refuseOverlap(sources.split(" ").map(place), place(into), signal);
    if (isRefused) await assert.rejects(checked, /would overwrite the source/);
    else await assert.doesNotReject(checked);
  });
