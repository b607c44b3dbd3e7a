/**
 * Services for tokens: users and administrators change them, workers ask whose they are.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { LoginTokens, TokenHolders } from "../../network/proto/gen/rockpool_internal.ts";
import type { CallContext, ServiceTable } from "../../network/rpc/service.ts";
import { callOf, leaderUnary, type MasterServicePorts } from "./ports.ts";

/** A shorter start of a hash would find the tokens of others. */
const ID_BYTES = 6;
/** A hundred years. */
const LIFE_MS_MAX = 36_500 * 86_400_000;

/**
 * A token outlives the login that made it, so only its own user may ask for it, or a member.
 * @throws RockpoolError PERMISSION_DENIED for those who act for others
 */
function requireOwnLogin({ caller, isMember }: CallContext): void {
  if (isMember) return;
  if (caller?.user !== caller?.connectionUser)
    throw new RockpoolError(
      "PERMISSION_DENIED",
      `User ${caller?.connectionUser} may not make tokens for ${caller?.user}`,
      "Let the user log in, or ask an administrator",
    );
}

/** A token would outlast the upgrade that has let its maker in. @throws RockpoolError */
function requireKnown({ caller }: CallContext): void {
  if (caller?.proof !== "upgrade") return;
  throw new RockpoolError(
    "PERMISSION_DENIED",
    "Until the cluster is upgraded, only holders of the cluster key may handle tokens",
    "Run this on a host of the cluster",
  );
}

export function loginTokensService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = LoginTokens;
  const { tokens } = ports;
  return {
    name,
    isAuthenticated: true,
    methods: [
      leaderUnary(ports, methods.AddToken, async (request, context) => {
        requireKnown(context);
        requireOwnLogin(context);
        const { hash, user, canWrite, label = "", lifeMs } = request;
        if (lifeMs !== undefined && !(lifeMs > 0 && lifeMs <= LIFE_MS_MAX))
          throw new RockpoolError(
            "INVALID_ARGUMENT",
            `A token cannot be valid for ${lifeMs} ms`,
            "Give up to 100 years, or leave the time out for a token without an end",
          );
        const endsMs = lifeMs === undefined ? null : ports.nowMs() + lifeMs;
        await tokens.add(await callOf(ports, context), { hash, user, canWrite, label, endsMs });
        return {};
      }),
      leaderUnary(ports, methods.ListTokens, async (_request, context) => {
        const { principal } = await callOf(ports, context);
        return {
          tokens: tokens.list(principal).map(({ endsMs, ...token }) => ({
            ...token,
            ...(endsMs === null ? {} : { endsMs }),
          })),
        };
      }),
      leaderUnary(ports, methods.RemoveTokens, async ({ ids, user }, context) => ({
        count: await tokens.remove(await callOf(ports, context), ids, user ?? null),
      })),
    ],
  };
}

export function tokenHoldersService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = TokenHolders;
  return {
    name,
    isAuthenticated: true,
    isForMembers: true,
    methods: [
      leaderUnary(ports, methods.FindToken, ({ hash }, context) => {
        requireKnown(context);
        const token = hash.length < ID_BYTES ? null : ports.tokens.find(hash);
        return token === null
          ? {}
          : { user: token.user, canWrite: token.canWrite, hash: token.hash };
      }),
    ],
  };
}
