#!/usr/bin/env bash
# Installs, builds and runs the smoke test with the Node on the PATH. It works in a copy of the
# checkout, whose own packages and build other suites are using.
set -euo pipefail
cd "$(dirname "$0")/../.."
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
git ls-files -z | tar c --null --files-from=- | tar x -C "$copy"
cd "$copy"
echo "Node $(node --version)"
npm ci
npm run build
node scripts/process_tests.mjs test/smoke/
