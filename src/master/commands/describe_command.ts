/**
 * Entries of the journal as text, for administrators who read a journal.
 *
 * Each entry becomes one line of JSON: ids as text, times as dates, bytes as their length, paths
 * and names unchanged. Secrets are masked: text between "//" and "@" of a location, properties that
 * are credentials, and values of extended attributes.
 * @module
 */
import { aclEntryText } from "../../base/common/acl.ts";
import { DecodeError } from "../../base/common/bytes.ts";
import { MASKED } from "../../base/conf/configuration.ts";
import { holdsSecret } from "../../base/conf/keys.ts";
import { decodeEntry } from "../model/command.ts";

/**
 * Matches "//name@", or "//name:secret@" with any characters in the secret, but not
 * "//host:port/…@".
 */
const LOCATION_SECRET = /(\/\/)(?:[^/@:]+|[^/@:]+:(?!\d+(?:\/|$))[^@]*)(@)/g;

/** Whether a value is a property of a path or mount whose name is that of a credential. */
function isSecretProperty(value: unknown): value is { readonly name: string } {
  if (typeof value !== "object" || value === null) return false;
  return (
    "name" in value && "value" in value && holdsSecret(String(value.name), String(value.value))
  );
}

/**
 * Replacer for JSON.stringify: ids as text, without secrets of locations, mounts and path
 * configurations.
 */
export function withoutSecrets(key: string, value: unknown): unknown {
  if (isSecretProperty(value)) return { ...value, value: MASKED };
  if (typeof value === "bigint") return value.toString();
  if (typeof value === "string") return value.replace(LOCATION_SECRET, "$1***$2");
  // The rows of a backup are unreadable and many, and those of mounts contain secrets.
  if (key === "rows" && Array.isArray(value)) return `<${value.length} rows>`;
  return value;
}

function readable(key: string, value: unknown): unknown {
  return value instanceof Uint8Array ? `<${value.length} B>` : withoutSecrets(key, value);
}

/** The text of an entry; for one that cannot be decoded, the error. Never throws. */
export function describeCommand(payload: Uint8Array): string {
  try {
    const { timeMs, operationId, principal, command } = decodeEntry(payload);
    const { kind, ...fields } =
      command.kind === "setAcl"
        ? { ...command, entries: command.entries.map(aclEntryText) }
        : command;
    return JSON.stringify(
      {
        command: kind,
        ...fields,
        time: dateText(timeMs),
        user: principal.user,
        ...(operationId === null
          ? {}
          : { operation: `${operationId.high.toString(16)}-${operationId.low.toString(16)}` }),
      },
      readable,
    );
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return JSON.stringify({ undecodable: error.message, bytes: payload.length });
  }
}

/** Times outside the range of Date are shown as numbers. */
function dateText(timeMs: number): string | number {
  const date = new Date(timeMs);
  return Number.isNaN(date.getTime()) ? timeMs : date.toISOString();
}
