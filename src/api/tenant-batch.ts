/**
 * Runs one action on many tenants: selection by a glob, bounded parallelism, and one outcome per tenant. A
 * tenant that fails does not stop the others.
 */
import { isObError, ObError } from '../base/errors.ts';
import { scnUnlimited } from '../base/scalars.ts';
import type { TenantInfo } from './tenant-types.ts';

export const batchParallelDefault = 6;
export const batchParallelMax = 64;
/** How often a command takes on the tenants that were created while it ran. It names any later ones. */
export const newcomerRoundsMax = 3;

type ErrorJson = ReturnType<ObError['toJSON']>;

export interface TenantOutcome {
  readonly tenant: string;
  /** With `incomplete`, `detail` says what remains. With `skipped`, there was nothing to do. */
  readonly state: 'done' | 'planned' | 'skipped' | 'incomplete' | 'failed';
  readonly detail: string;
  readonly ms: number;
  readonly error?: ErrorJson;
}

export const lateOutcome = (tenant: string): TenantOutcome => ({
  tenant,
  state: 'incomplete',
  detail: 'left out: it was created while this command ran; run the command again',
  ms: 0,
});

/** What an action returns. Further fields are kept in the outcome. */
export type ActionResult = Pick<TenantOutcome, 'state' | 'detail'>;

/** A tenant's name cannot contain a wildcard, so the two are never confused. */
export const isGlob = (text: string): boolean => /[*?]/.test(text);

/** `*` matches any text, and `?` one character. The cost is at most the product of the two lengths. */
export function matchesGlob(pattern: string, name: string): boolean {
  if (pattern === '*') return true;
  // `matched[n]` is true if the pattern so far matches the first n characters of the name.
  let matched = Array.from({ length: name.length + 1 }, (_, length) => length === 0);
  for (const symbol of pattern) {
    const first = matched.indexOf(true);
    if (first < 0) return false;
    matched = matched.map((_, length, before) =>
      symbol === '*'
        ? length >= first
        : before[length - 1] === true && (symbol === '?' || symbol === name[length - 1]),
    );
  }
  return matched[name.length] === true;
}

/** The user tenants that match, sorted by name. Throws OBS_SITE_NO_MATCH. */
export function selectTenants<Tenant extends { readonly name: string }>(
  tenants: readonly Tenant[],
  pattern: string,
): Tenant[] {
  const selected = tenants.filter(({ name }) => name !== 'sys' && matchesGlob(pattern, name));
  if (selected.length === 0) throw new ObError('OBS_SITE_NO_MATCH', { pattern });
  return selected.sort((one, two) => (one.name < two.name ? -1 : 1));
}

interface BatchOptions {
  readonly parallel: number;
  /** Milliseconds on a monotonic clock. */
  readonly now: () => number;
  readonly onOutcome?: (outcome: TenantOutcome, ended: number, total: number) => void;
}

/** Outcomes are in the order of `tenants`. An uncatalogued error is rethrown after the others end. */
export async function runBatch<Tenant extends { readonly name: string }, Result extends ActionResult>(
  tenants: readonly Tenant[],
  action: (tenant: Tenant) => Promise<Result>,
  { parallel, now, onOutcome }: BatchOptions,
): Promise<(TenantOutcome & Partial<Result>)[]> {
  const outcomes: TenantOutcome[] = [];
  const waiting = tenants.entries();
  let ended = 0;
  const work = async (): Promise<void> => {
    for (const [index, tenant] of waiting) {
      const started = now();
      const result = await action(tenant).catch(failedResult);
      const outcome = { ...result, tenant: tenant.name, ms: Math.round(now() - started) };
      outcomes[index] = outcome;
      ended += 1;
      onOutcome?.(outcome, ended, tenants.length);
    }
  };
  const workers = Array.from({ length: Math.min(parallel, tenants.length) }, work);
  await Promise.allSettled(workers);
  await Promise.all(workers);
  return outcomes as (TenantOutcome & Partial<Result>)[];
}

/** Rethrows an uncatalogued error. */
export function failedResult(error: unknown): ActionResult & { readonly error: ErrorJson } {
  if (!isObError(error)) throw error;
  return { state: 'failed', detail: `${error.code}: ${error.message}`, error: error.toJSON() };
}

export const outcomeSummary = (outcomes: readonly TenantOutcome[]): string =>
  [...Map.groupBy(outcomes, ({ state }) => state)]
    .map(([state, group]) => `${group.length} ${state}`)
    .join(', ');

/** Why a command for all standbys of a site leaves this one out, or null. */
export function whyNotFollowing({ standby, recoveryUntilScn }: TenantInfo): string | null {
  const isRestoredCopy = (standby?.source ?? null) === null && recoveryUntilScn !== scnUnlimited;
  return isRestoredCopy ? 'a restored copy, which follows no primary' : null;
}
