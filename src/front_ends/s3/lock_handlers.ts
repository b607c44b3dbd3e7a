/**
 * Requests about object locks: those of a bucket, and the retention and legal hold of an object.
 * @module
 */

import { changeState, lockModeOf } from "../../base/common/object_lock.ts";
import type { XmlElement } from "../../base/world/xml.ts";
import {
  checkOwner,
  describe,
  describeBucket,
  type Handler,
  type S3Call,
  xmlReply,
} from "./call.ts";
import { invalidArgument, S3Error } from "./errors.ts";
import { forgottenByAll } from "./known_locks.ts";
import { type BucketLocks, lockTimeOf, missingLocks, requireFuture } from "./locks.ts";
import type { StoredObject } from "./objects.ts";
import { childrenOf, parseXmlAs, textOf } from "./xml.ts";

const DOCUMENT_BYTES_MAX = 64 * 1024;
/** A hundred years. */
const COUNT_MAX = { Days: 36_500, Years: 100 } as const;

const malformed = () => new S3Error("MalformedXML");

function parseBucketLocks(text: string): BucketLocks {
  const document = parseXmlAs("ObjectLockConfiguration", text);
  if (textOf(document, "ObjectLockEnabled") !== "Enabled") throw malformed();
  const [rule] = childrenOf(document, "Rule");
  if (rule === undefined) return { retention: null };
  const [retention] = childrenOf(rule, "DefaultRetention");
  if (retention === undefined) throw malformed();
  const mode = lockModeOf(textOf(retention, "Mode"));
  const given = (["Days", "Years"] as const).flatMap((unit) => {
    const count = textOf(retention, unit);
    return count === null ? [] : [{ unit, count }];
  });
  const [one, ...others] = given;
  if (mode === null || one === undefined || others.length > 0) throw malformed();
  if (!/^-?\d{1,9}$/.test(one.count)) throw malformed();
  const { unit } = one;
  const count = Number(one.count);
  if (count <= 0)
    throw invalidArgument(
      unit,
      one.count,
      "Default retention period must be a positive integer value.",
    );
  if (count > COUNT_MAX[unit])
    throw invalidArgument(unit, one.count, "Default retention period too large.");
  return { retention: { mode, unit, count } };
}

export const putBucketLocks: Handler = async (call) => {
  const { body, bucket, objects } = call;
  await checkOwner(call, bucket);
  await objects.bucket(bucket);
  if ((await objects.layout(bucket)).mountCount > 1)
    throw new S3Error(
      "InvalidRequest",
      "This bucket has several mounts. Configure each under the name of its directory.",
    );
  await describeBucket(call, { locks: parseBucketLocks(await body.text(DOCUMENT_BYTES_MAX)) });
  await forgottenByAll();
  return { status: 200 };
};

export const getBucketLocks: Handler = async ({ objects, bucket }) => {
  const locks = await objects.locksOf(bucket);
  if (locks === null) throw new S3Error("ObjectLockConfigurationNotFoundError");
  const { retention } = locks;
  return xmlReply("ObjectLockConfiguration", {
    ObjectLockEnabled: "Enabled",
    Rule:
      retention === null
        ? null
        : { DefaultRetention: { Mode: retention.mode, [retention.unit]: retention.count } },
  });
};

/** @throws S3Error when locks are off in the bucket, or there is no such object */
async function lockableObject({ objects, bucket, key }: S3Call): Promise<StoredObject> {
  const locks = await objects.locksOf(bucket, key);
  const object = await objects.get(bucket, key);
  if (locks === null) throw missingLocks();
  return object;
}

const unset = () => new S3Error("NoSuchObjectLockConfiguration");

export const getRetention: Handler = async (call) => {
  const { retention } = (await lockableObject(call)).attributes.lock;
  if (retention === null) throw unset();
  return xmlReply("Retention", {
    Mode: retention.mode,
    RetainUntilDate: new Date(retention.untilMs).toISOString(),
  });
};

async function documentOf(call: S3Call, root: string): Promise<XmlElement> {
  await checkOwner(call, call.bucket);
  await call.objects.bucket(call.bucket);
  return parseXmlAs(root, await call.body.text(DOCUMENT_BYTES_MAX));
}

export const putRetention: Handler = async (call) => {
  const document = await documentOf(call, "Retention");
  const { objects, nowMs } = call;
  const text = textOf(document, "RetainUntilDate") ?? "";
  const [mode, untilMs] = [lockModeOf(textOf(document, "Mode")), lockTimeOf(text)];
  // An empty document ends the retention.
  const isEnd = document.children.length === 0;
  if (!isEnd && (mode === null || untilMs === null)) throw malformed();
  if (untilMs !== null) requireFuture(untilMs, text, nowMs);
  await lockableObject(call);
  const retention = mode === null || untilMs === null ? null : { mode, untilMs };
  await describe(call, async ({ lock }) => {
    await objects.requireRight(call.bucket, call.key, changeState(lock, retention, nowMs));
    return { lock: { ...lock, retention } };
  });
  return { status: 200 };
};

export const getLegalHold: Handler = async (call) => {
  const { isHeld } = (await lockableObject(call)).attributes.lock;
  if (isHeld === null) throw unset();
  return xmlReply("LegalHold", { Status: isHeld ? "ON" : "OFF" });
};

export const putLegalHold: Handler = async (call) => {
  const status = textOf(await documentOf(call, "LegalHold"), "Status");
  if (status !== "ON" && status !== "OFF") throw malformed();
  await lockableObject(call);
  await describe(call, async ({ lock }) => ({ lock: { ...lock, isHeld: status === "ON" } }));
  return { status: 200 };
};
