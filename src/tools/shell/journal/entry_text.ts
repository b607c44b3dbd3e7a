/**
 * Shows journal entries as text, one command after the other, without secrets.
 * @module
 */
import { DecodeError } from "../../../base/common/bytes.ts";
import { messageOf } from "../../../base/common/errors.ts";
import { unbundle } from "../../../consensus/journal/api/bundle.ts";
import { decodeMembership } from "../../../consensus/raft/membership.ts";
import type { Entry } from "../../../consensus/raft/messages.ts";
import { withoutSecrets } from "../../../master/commands/describe_command.ts";
import { decodeEntry } from "../../../master/model/command.ts";

function plainValue(key: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString("hex");
  if (value instanceof Map)
    return Object.fromEntries([...value].map(([name, item]) => [String(name), item]));
  return withoutSecrets(key, value);
}

function bodyOf(entry: Entry): unknown {
  if (entry.kind === "noop") return {};
  if (entry.kind === "config") return decodeMembership(entry.payload);
  return decodeEntry(entry.payload);
}

/** The commands of an entry that contains several, one by one. */
export function commandsOf(entry: Entry): readonly Entry[] {
  if (entry.kind !== "commands") return [entry];
  try {
    return unbundle(entry.payload).map((payload) => ({ ...entry, kind: "command", payload }));
  } catch (error) {
    if (error instanceof DecodeError) return [entry];
    throw error;
  }
}

export function plainText(body: unknown): string {
  return JSON.stringify(body, plainValue, 2);
}

/** The text of an entry; for an unreadable one, its bytes. */
export function textOf(entry: Entry): string {
  let body: unknown;
  try {
    body = bodyOf(entry);
  } catch (error) {
    body = { unreadable: messageOf(error), bytes: Buffer.from(entry.payload).toString("hex") };
  }
  return plainText(body);
}
