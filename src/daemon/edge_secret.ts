/**
 * Reads files that edge gateways and workers share, when they are needed and after each change.
 * @module
 */

import { decodeValues } from "../base/common/decode_text.ts";
import type { Configuration } from "../base/conf/configuration.ts";
import { EdgeKeys } from "../base/conf/edge_keys.ts";
import { WatchedFile } from "../base/world/watched_file.ts";
import { secretOf } from "../front_ends/edge/tokens.ts";

/** The secret of the cluster for signed URLs; null when there is none. */
export function edgeSecret(configuration: Configuration): (() => Uint8Array) | null {
  const path = configuration.get(EdgeKeys.edgeSecretPath);
  return path === null ? null : watchedSecret(path);
}

/** Reads a token that people type, so it must be text. */
export function watchedToken(path: string): () => Uint8Array {
  return watchedSecret(path, (bytes) => Buffer.from(decodeValues(bytes, path)));
}

/** Reads the secret in a file, without surrounding white space. */
function watchedSecret(path: string, decode = (bytes: Buffer) => bytes): () => Uint8Array {
  const file = new WatchedFile<Uint8Array>(path, (bytes) => secretOf(decode(bytes), path));
  return () => file.get();
}
