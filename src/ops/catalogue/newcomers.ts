/**
 * Ends a switchover or failover of many tenants with a look for those that were created while it ran (W22).
 *
 * Must never change a tenant that already has an outcome, or begin a round after a failure: the round would
 * replace the journal from which `resume` continues.
 */
import type { RoleChangeOutcome, SiteRoleChange } from '../../api/site/site-types.ts';
import { lateOutcome, matchesGlob, newcomerRoundsMax } from '../../api/tenant-batch.ts';
import { isObError } from '../../base/errors.ts';
import { TaskLimiter } from '../../base/task-limiter.ts';
import { sleep, within } from '../../platform/clock.ts';
import { sourceOf } from '../site/reconcile/reconcile-core.ts';
import type { Pairing } from '../site/site-store.ts';
import { askWaitMs, lastLookWaitMs, newStandbyPollMs, newStandbyWaitMs } from './limits.ts';
import type { Names } from './names.ts';
import type { CataloguePorts } from './ports.ts';

/** Changes the roles of the command's tenants that pass the filter. Throws OBS_SITE_NO_MATCH. */
export type ChangeSome = (selects: (name: string) => boolean) => Promise<readonly RoleChangeOutcome[]>;

interface Absent {
  readonly name: string;
  readonly pairing: Pairing;
}

export interface Command {
  readonly request: SiteRoleChange;
  readonly change: ChangeSome;
  /** The selected tenants of the paired sites that have no copy here now. */
  readonly missing: () => readonly Absent[];
}

export async function withNewcomers(
  ports: CataloguePorts,
  names: Names,
  { request, change, missing }: Command,
  first: readonly RoleChangeOutcome[],
): Promise<RoleChangeOutcome[]> {
  const { store, failures } = ports;
  const outcomes = [...first];
  for (let round = 0; ; round += 1) {
    const seen = new Set(outcomes.map(({ tenant }) => tenant));
    const sources = request.kind === 'switchover' ? sourcesOf(ports, outcomes) : [];
    const sites = await names.catchUp(request.kind === 'switchover' ? lastLookWaitMs : askWaitMs, sources);
    const responding = sites.flatMap(each => (each.state === 'responds' ? each.site : []));
    const absent = missing().filter(
      ({ name, pairing }) => !seen.has(name) && responding.includes(pairing.site),
    );
    if (request.kind === 'switchover' && absent.length > 0)
      await addStandbys(ports, absent, request.parallel);
    await failures.attempt('update the catalogue', store.update());
    const fresh = store.copies.flatMap(({ name, isPrimary }) =>
      !isPrimary && !seen.has(name) && matchesGlob(request.pattern, name) ? name : [],
    );
    const hasFailed = outcomes.some(({ state }) => state === 'failed');
    if (fresh.length === 0 && !hasFailed)
      return [...outcomes, ...sources.filter(site => !responding.includes(site)).map(unknownNewcomers)];
    if (round === newcomerRoundsMax || hasFailed) return [...outcomes, ...fresh.map(lateOutcome)];
    outcomes.push(...(await change(name => fresh.includes(name))));
  }
}

/** The paired sites that have just handed tenants over, and that this site can ask for their catalogues. */
function sourcesOf({ store, site }: CataloguePorts, outcomes: readonly RoleChangeOutcome[]): string[] {
  const moved = new Set(outcomes.flatMap(({ tenant, state }) => (state === 'done' ? tenant : [])));
  const origins = new Set(
    store.copies.map(({ name, incarnation }) => {
      const entry = moved.has(name) ? store.entry(incarnation) : undefined;
      return entry?.origin ?? entry?.previous?.origin;
    }),
  );
  return site().pairings.flatMap(({ site: name, from, secret }) =>
    origins.has(name) && from !== null && secret !== null && store.links.has(name) ? name : [],
  );
}

/** The row for the tenants that a command may have missed. */
export const unknownTenants = (detail: string): RoleChangeOutcome => ({
  tenant: '(new tenants)',
  state: 'incomplete',
  detail,
  ms: 0,
});

const unknownNewcomers = (site: string): RoleChangeOutcome =>
  unknownTenants(
    `${site} did not respond at the end, and may have tenants that were created meanwhile; run the command again when it responds`,
  );

/**
 * Creates the missing standbys directly, because the reconciler of a large site may not notice new tenants
 * for many seconds. Waits at most `newStandbyWaitMs`. A creation that takes longer continues afterwards.
 */
async function addStandbys(
  ports: CataloguePorts,
  absent: readonly Absent[],
  parallel: number,
): Promise<void> {
  const { operations, failures, clock, onFatal } = ports;
  const deadline = clock.now() + newStandbyWaitMs;
  const slots = new TaskLimiter(parallel);
  const add = async ({ name, pairing }: Absent): Promise<void> => {
    for (; clock.now() < deadline; await sleep(clock, newStandbyPollMs)) {
      try {
        const source = sourceOf(pairing, name);
        return await operations.createStandbyTenant({ name, source, ifNotExists: true }, () => {});
      } catch (error) {
        // The reconciler is creating it.
        if (!isObError(error, 'OBS_SERVER_TENANT_BUSY') && !isObError(error, 'OBS_SERVER_TENANT_EXISTS'))
          throw error;
      }
    }
  };
  const added = absent.map(each => slots.run(() => failures.attempt('create a standby', add(each))));
  await within(clock, newStandbyWaitMs, Promise.all(added).catch(onFatal));
}
