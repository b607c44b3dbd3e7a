/**
 * Quotas of folders and users.
 * @module
 */
import { ignoring, RockpoolError } from "../../base/common/errors.ts";
import { type QuotaFacts, Quotas as Service } from "../../network/proto/gen/rockpool_internal.ts";
import type { CallOptions } from "../options.ts";
import type { MasterPort } from "../ports.ts";

const { methods } = Service;

export type QuotaTarget = { readonly path: string } | { readonly user: string };

export type QuotaLimits = {
  /** Null removes the limit; left out, it stays. */
  readonly bytesMax?: number | null;
  /** For files and directories together. */
  readonly filesMax?: number | null;
  /** A folder's share of the cache, for all workers together. */
  readonly cacheBytes?: number | null;
};

export type KnownQuotas = {
  readonly quotas: readonly QuotaFacts[];
  /** False while the masters still count, and what is used may be more. */
  readonly isCounted: boolean;
};

function limitOf(max: number | null | undefined) {
  if (max === undefined) return undefined;
  return max === null ? {} : { max };
}

export class Quotas {
  readonly #masters: MasterPort;

  constructor(masters: MasterPort) {
    this.#masters = masters;
  }

  /**
   * Limits what may be below a folder, or what a user may own. Limits may be lower than what is
   * there; then nothing can be added.
   * @throws RockpoolError PERMISSION_DENIED for others than administrators; NOT_FOUND;
   * FAILED_PRECONDITION for a share that does not fit
   */
  async set(target: QuotaTarget, limits: QuotaLimits, options: CallOptions = {}): Promise<void> {
    const [bytes, files] = [limitOf(limits.bytesMax), limitOf(limits.filesMax)];
    const cache = limitOf(limits.cacheBytes);
    const request = {
      ...target,
      ...(cache === undefined ? {} : { cache }),
      ...(bytes === undefined ? {} : { bytes }),
      ...(files === undefined ? {} : { files }),
    };
    const answer = await this.#masters.unary(methods.SetQuota, request, options.signal ?? null);
    if (cache?.max !== undefined && answer.knowsShares !== true)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        "The masters know no shares of the cache",
        "Upgrade them, and try again",
      );
  }

  /** The quotas that bind changes at a path: of the folders there and above, and of the user. */
  at(path: string, options: CallOptions = {}): Promise<KnownQuotas> {
    return this.#masters.unary(methods.GetQuotas, { path }, options.signal ?? null);
  }

  /** @throws RockpoolError FAILED_PRECONDITION when the cache has no room for the files there */
  async checkLoad(path: string, options: CallOptions = {}): Promise<void> {
    await this.#masters
      .unary(methods.CheckLoad, { path }, options.signal ?? null)
      .catch(ignoring("UNIMPLEMENTED")); // during a rolling upgrade
  }

  /** All quotas that the caller may see. */
  all(options: CallOptions = {}): Promise<KnownQuotas> {
    return this.#masters.unary(methods.GetQuotas, {}, options.signal ?? null);
  }
}
