/**
 * h2spec, which others wrote to see whether a server keeps to RFC 9113 and RFC 7541, against ours.
 * Go builds it once.
 */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { existsSync, mkdirSync, renameSync } from "node:fs";
import { join, resolve } from "node:path";
import { after, test } from "node:test";
import { promisify } from "node:util";
import { encodeFields } from "../../src/network/h2/hpack.ts";
import { Http2Listener } from "../../src/network/h2/listener.ts";

/** The newest that the module proxy has. */
const MODULE = "github.com/summerwind/h2spec/cmd/h2spec@v2.2.1+incompatible";
const TESTS = 145;
const FOLDER = resolve(process.env["ROCKPOOL_CACHE"] ?? ".cache", "interop", "h2spec-v2.2.1");

function buildTool(): string {
  const binary = join(FOLDER, "h2spec");
  if (existsSync(binary)) return binary;
  const partial = `${FOLDER}.${process.pid}.partial`;
  mkdirSync(partial, { recursive: true });
  execFileSync("go", ["install", "-ldflags=-s -w", MODULE], {
    stdio: ["ignore", "inherit", "inherit"],
    env: { ...process.env, GOBIN: partial, CGO_ENABLED: "0", GOFLAGS: "-p=2 -trimpath" },
  });
  renameSync(partial, FOLDER);
  return binary;
}

/** Why it cannot run here; null when it can. */
function missing(): string | null {
  if (existsSync(join(FOLDER, "h2spec"))) return null;
  try {
    execFileSync("go", ["version"], { stdio: "ignore" });
    return null;
  } catch {
    return "there is no go on the PATH"; // not installed: that is the answer
  }
}

const why = missing();
if (why !== null) console.log(`\n!!! h2spec IS SKIPPED: ${why} !!!\n`);
const isRequired = process.env["ROCKPOOL_REQUIRE_GO"] === "1";

test("h2spec finds no fault", { skip: why !== null && !isRequired }, async () => {
  const response = encodeFields([{ name: ":status", value: "200" }]);
  const listener = new Http2Listener({
    connection: {
      role: "server",
      connectionWindowBytes: 1_000_000,
      maxConcurrentStreams: 500,
      initialWindowSize: 1_000_000,
      maxFrameSize: 128 * 1024,
      maxHeaderListSize: 16_384,
    },
    timeouts: { helloMs: 60_000, frameMs: 60_000, keepalive: null, idleMs: 60_000 },
    watchMs: 1000,
    onRequest: (stream) => ({
      fields: () => {},
      data: (bytes) => stream.credit(bytes.length),
      end: () => {
        stream.sendFields(response, false);
        stream.sendData(Buffer.from("Hello"), true);
      },
      sent: () => {},
      cut: () => stream.reset(),
    }),
  });
  after(() => listener.destroy());
  const port = await listener.listen("127.0.0.1", 0);
  const flags = ["-h", "127.0.0.1", "-p", `${port}`, "-o", "5"];
  const { stdout } = await promisify(execFile)(buildTool(), flags).catch((error) => {
    assert.fail(`${error.stdout}`);
  });
  assert.match(stdout, new RegExp(`\\b${TESTS} tests, ${TESTS} passed`));
});
