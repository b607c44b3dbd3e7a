/**
 * Reads S3 event notifications: as S3 and MinIO send them, wrapped by SNS, or from EventBridge.
 * Only the object's name and the kind of event are taken: the store is asked for everything else.
 * @module
 */
import { unescape as unescapeQuery } from "node:querystring";
import { RockpoolError } from "../../base/common/errors.ts";

export type ChangedObject = {
  readonly bucket: string;
  readonly key: string;
  readonly isCreated: boolean;
};

/** A field of parsed JSON; undefined when there is none. */
export function fieldAt(value: unknown, ...path: readonly string[]): unknown {
  return path.reduce(
    (at, name) => (typeof at === "object" && at !== null ? Reflect.get(at, name) : undefined),
    value,
  );
}

function objectIn(entity: unknown, kind: unknown): ChangedObject[] {
  const bucket = fieldAt(entity, "bucket", "name");
  const key = fieldAt(entity, "object", "key");
  if (typeof bucket !== "string" || typeof key !== "string") return [];
  // Amazon and MinIO encode keys as in forms. Other senders may not, and a sync costs little.
  const decoded = unescapeQuery(key.replaceAll("+", " "));
  const keys = /%2F/i.test(key) ? [decoded] : new Set([decoded, key]);
  return [...keys].map((one) => ({
    bucket,
    key: one,
    isCreated: /Object ?Created/.test(String(kind)),
  }));
}

/** The sync that follows an event of a read would cause another one. */
const isChange = (record: unknown) =>
  !String(fieldAt(record, "eventName")).includes("ObjectAccessed");

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      "The event is not JSON",
      "Send S3 event notifications",
    );
  }
}

/** Test events name no object. @throws RockpoolError INVALID_ARGUMENT */
export function changedObjects(text: string): readonly ChangedObject[] {
  const outer = parsed(text);
  const message = fieldAt(outer, "Message");
  const event = typeof message === "string" ? parsed(message) : outer;
  const records = fieldAt(event, "Records");
  if (!Array.isArray(records))
    return objectIn(fieldAt(event, "detail"), fieldAt(event, "detail-type"));
  return records
    .filter(isChange)
    .flatMap((record) => objectIn(fieldAt(record, "s3"), fieldAt(record, "eventName")));
}
