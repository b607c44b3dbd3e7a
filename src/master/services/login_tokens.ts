/**
 * Services for tokens: users and administrators change them, workers ask whose they are.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { LoginTokens, TokenHolders } from "../../network/proto/gen/rockpool_internal.ts";
import type { CallContext, ServiceTable } from "../../network/rpc/service.ts";
import { callOf, leaderUnary, type MasterServicePorts } from "./ports.ts";

/** A hundred years. */
const LIFE_MS_MAX = 36_500 * 86_400_000;

/**
 * A token outlives the login that made it, so that login must have proved its user.
 * @throws RockpoolError FAILED_PRECONDITION where users are believed; PERMISSION_DENIED for those
 * who act for others
 */
function requireProof(
  { areUsersProved }: MasterServicePorts,
  { caller, isMember }: CallContext,
): void {
  if (isMember) return;
  if (!areUsersProved)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      "This cluster believes users by their names, so a login for a token would prove nothing",
      "Make tokens on a host of the cluster with `rockpool token add USER`, or set alluxio.security.authentication.type=CUSTOM",
    );
  if (caller?.user !== caller?.connectionUser)
    throw new RockpoolError(
      "PERMISSION_DENIED",
      `User ${caller?.connectionUser} may not make tokens for ${caller?.user}`,
      "Let the user log in, or ask an administrator",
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
        requireProof(ports, context);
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
      leaderUnary(ports, methods.FindToken, ({ hash }) => {
        const token = ports.tokens.find(hash);
        return token === null ? {} : { user: token.user, canWrite: token.canWrite };
      }),
    ],
  };
}
