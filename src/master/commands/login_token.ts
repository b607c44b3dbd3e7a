/**
 * Commands that add and remove tokens of users. Pure.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { Principal } from "../model/api.ts";
import type { CommandOf } from "../model/command.ts";
import { loginTokenKey, loginTokenOf, loginTokenRow, loginTokens } from "../model/login_token.ts";
import { type ChangeContext, type CheckContext, NOTHING, type Outcome } from "./context.ts";

/** Every command about tokens reads all of them. */
const TOKENS_PER_USER_MAX = 100;
const TOKENS_MAX = 10_000;
const HASH_BYTES = 32;
const LABEL_CHARS_MAX = 100;
const USER = /^[A-Za-z0-9_][A-Za-z0-9_.@-]{0,255}$/;

function checkOwner({ user, isSuperuser }: Principal, owner: string): void {
  if (isSuperuser || user === owner) return;
  throw new RockpoolError(
    "PERMISSION_DENIED",
    `User ${user} may not change the tokens of ${owner}`,
    "Only the user who runs the masters and members of the supergroup may",
  );
}

/** @throws RockpoolError PERMISSION_DENIED, ALREADY_EXISTS, INVALID_ARGUMENT, RESOURCE_EXHAUSTED */
export function checkAddToken(
  { view, principal }: CheckContext,
  { hash, user, label }: CommandOf<"addToken">,
): void {
  checkOwner(principal, user);
  if (!USER.test(user) || hash.length !== HASH_BYTES || label.length > LABEL_CHARS_MAX)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `A token needs a user's name without blanks, a hash of ${HASH_BYTES} bytes, and a label of at most ${LABEL_CHARS_MAX} characters`,
      "Make tokens with: rockpool token add USER",
    );
  const known = loginTokenOf(view.rows, hash);
  if (known !== null && known.user !== user)
    throw new RockpoolError("ALREADY_EXISTS", "This token belongs to another user");
  if (known !== null) return; // a repeated call
  const tokens = loginTokens(view.rows);
  const ownCount = tokens.filter((token) => token.user === user).length;
  if (ownCount >= TOKENS_PER_USER_MAX || tokens.length >= TOKENS_MAX)
    throw new RockpoolError(
      "RESOURCE_EXHAUSTED",
      `User ${user} has ${ownCount} tokens, and the cluster ${tokens.length}`,
      "Remove some with `rockpool token remove`; `rockpool token list` shows them",
    );
}

export function addToken(
  { editor: { transaction }, timeMs }: ChangeContext,
  { hash, user, canWrite, label, endsMs }: CommandOf<"addToken">,
): Outcome {
  if (loginTokenOf(transaction, hash) !== null) return NOTHING;
  const token = { user, canWrite, label, createdMs: timeMs, endsMs };
  transaction.put(loginTokenKey(hash), loginTokenRow.encode(token));
  return NOTHING;
}

/** @throws RockpoolError PERMISSION_DENIED for a token of another user */
export function checkRemoveTokens(
  { view, principal }: CheckContext,
  { hashes }: CommandOf<"removeTokens">,
): void {
  for (const hash of hashes) {
    const token = loginTokenOf(view.rows, hash);
    if (token !== null) checkOwner(principal, token.user);
  }
}

export function removeTokens(
  { editor: { transaction } }: ChangeContext,
  { hashes }: CommandOf<"removeTokens">,
): Outcome {
  for (const hash of hashes) transaction.remove(loginTokenKey(hash));
  return NOTHING;
}
