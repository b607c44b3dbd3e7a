/**
 * The sessions of each tenant, for the memory budget, which decides when one must end.
 * @module
 */

/** More sessions or waiting transfers of one tenant are a crowd. */
export const FEW = 16;

export type TenantSession = {
  /** See `tenantOf`. */
  readonly tenant: string;
  /** True while none of its requests runs. */
  readonly isIdle: () => boolean;
  /** Must close its connection. It is then removed as usual. */
  readonly onEvict: () => void;
};

export class TenantSessions {
  /** Sets have their oldest session first. */
  readonly #byTenant = new Map<string, Set<TenantSession>>();
  readonly #crowds = new Set<Set<TenantSession>>();
  readonly #evicted = new Set<TenantSession>();

  get crowdCount(): number {
    return this.#crowds.size;
  }

  /** Their connections have not closed yet, and they count for no tenant. */
  get evictedCount(): number {
    return this.#evicted.size;
  }

  countOf(tenant: string): number {
    return this.#byTenant.get(tenant)?.size ?? 0;
  }

  add(session: TenantSession): void {
    const sessions = this.#byTenant.get(session.tenant) ?? new Set();
    this.#byTenant.set(session.tenant, sessions.add(session));
    if (sessions.size > FEW) this.#crowds.add(sessions);
  }

  remove(session: TenantSession): void {
    this.#evicted.delete(session);
    const sessions = this.#byTenant.get(session.tenant);
    if (!sessions?.delete(session)) return;
    if (sessions.size <= FEW) this.#crowds.delete(sessions);
    if (sessions.size === 0) this.#byTenant.delete(session.tenant);
  }

  /**
   * Evicts a session of the largest crowd: its oldest idle one, or else its newest.
   * @returns false when no crowd has more than `keptCount`
   */
  evictBeyond(keptCount: number): boolean {
    const [largest] = [...this.#crowds].sort((a, b) => b.size - a.size);
    if (largest === undefined || largest.size <= keptCount) return false;
    let victim: TenantSession | undefined;
    for (victim of largest) if (victim.isIdle()) break;
    if (victim === undefined) return false;
    this.remove(victim);
    this.#evicted.add(victim);
    victim.onEvict();
    return true;
  }
}
