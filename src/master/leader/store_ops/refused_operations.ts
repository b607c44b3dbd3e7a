/**
 * Keeps refused removals, renames and creations of files refused. The first try of such an
 * operation may arrive after its repeat, from a stalled connection, and would take what the client
 * has written since, or a name that it has freed.
 *
 * A call on the refused try's own connection was sent after it, and is a new attempt: Java programs
 * that keep their options repeat its id.
 *
 * Refusals are not journaled: a try that was sent to a former leader is refused for that reason.
 * @module
 */
import { BoundedMap } from "../../../base/common/bounded_map.ts";
import { isRockpoolError, RockpoolError, type StatusName } from "../../../base/common/errors.ts";
import type { Call } from "../../model/api.ts";
import { type Command, innerOf } from "../../model/command.ts";

const REFUSALS_MAX = 10_000;
/** Clients do not repeat a call after these errors. */
const FINAL: readonly StatusName[] = [
  "ALREADY_EXISTS",
  "FAILED_PRECONDITION",
  "INVALID_ARGUMENT",
  "NOT_FOUND",
  "PERMISSION_DENIED",
];

type Refusal = Pick<RockpoolError, "status" | "message" | "remedy" | "reason"> & {
  readonly peer: string | null;
};

/** The fields that all tries of a call share. Null for other kinds of commands. */
function fieldsOf(command: Command): readonly (string | boolean)[] | null {
  switch (command.kind) {
    case "openFile":
      return ["create", command.file.path, command.file.isOverwrite];
    case "remove":
      return [command.path, command.isRecursive, command.isAlluxioOnly];
    case "removeUnchecked":
      return [command.path];
    case "rename":
    case "renameToPersist":
      return [command.path, command.dstPath, command.isOverwrite];
    default:
      return null;
  }
}

function keyOf({ operationId, principal }: Call, command: Command): string | null {
  const fields = fieldsOf(innerOf(command));
  if (operationId === null || fields === null) return null;
  return [operationId.high, operationId.low, principal.user, ...fields].join("\0");
}

export class RefusedOperations {
  readonly #refusals = new BoundedMap<string, Refusal>(REFUSALS_MAX);

  note(call: Call, command: Command, error: unknown): void {
    const key = keyOf(call, command);
    if (key === null || !isRockpoolError(error) || !FINAL.includes(error.status)) return;
    if (this.#refusals.get(key) !== undefined) return;
    const { status, message, remedy, reason } = error;
    this.#refusals.set(key, { status, message, remedy, reason, peer: call.peer ?? null });
  }

  /** @throws RockpoolError the refusal of a try on another connection */
  requireNone(call: Call, command: Command): void {
    const key = keyOf(call, command);
    const refusal = key === null ? undefined : this.#refusals.get(key);
    if (refusal !== undefined && refusal.peer !== call.peer)
      throw new RockpoolError(refusal.status, refusal.message, refusal.remedy, {
        reason: refusal.reason,
      });
  }
}
