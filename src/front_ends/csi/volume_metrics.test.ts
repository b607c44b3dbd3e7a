import assert from "node:assert/strict";
import { test } from "node:test";
import { mergedPages } from "./volume_metrics.ts";

const page = (bytes: number) => `# HELP Bytes In use
# TYPE Bytes gauge
Bytes ${bytes}

# HELP Busy Time
# TYPE Busy counter
Busy{thread="main thread"} 0.5
`;

test("the series of all mounts stand together under one heading, with their volume", () => {
  const pages = new Map(Object.entries({ "/a": page(1), '/"b': page(2) }));
  assert.equal(
    mergedPages(pages),
    String.raw`# HELP Bytes In use
# TYPE Bytes gauge
Bytes{volume="/a"} 1
Bytes{volume="/\"b"} 2
# HELP Busy Time
# TYPE Busy counter
Busy{volume="/a",thread="main thread"} 0.5
Busy{volume="/\"b",thread="main thread"} 0.5
`,
  );
});
