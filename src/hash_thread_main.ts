/**
 * Entry point of the thread that computes hashes for the S3 API (src/front_ends/s3/hash_thread.ts).
 * @module
 */
import { parentPort } from "node:worker_threads";
import { invariant } from "./base/common/invariant.ts";
import { serveHashes } from "./front_ends/s3/hash_thread.ts";

const port = parentPort;
invariant(port !== null, "this script runs in a worker thread");
serveHashes(port);
