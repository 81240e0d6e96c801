/**
 * Applies the settings of a catalogue to this site: after a restore, an undrop or a role change. A schedule
 * that an operator has set for the copy here stays. Every function can be repeated, and returns a note for
 * each setting that was refused.
 */
import { isDeepStrictEqual } from 'node:util';
import { jobKinds } from '../../api/cluster/job-types.ts';
import {
  keyOf,
  type SiteRecord,
  type TenantRecord,
  type TokenRecord,
} from '../../archive/catalogue/records.ts';
import { failureOf } from '../../base/errors.ts';
import { siteBoundKinds } from './differences.ts';
import type { Copy, Settings } from './entries.ts';
import type { CataloguePorts } from './ports.ts';

/** Turns a failure to apply a setting into a note for the operator. Throws instead if a retry may succeed. */
export async function noteOn(what: string, work: Promise<unknown>): Promise<string[]> {
  const error = await failureOf(work);
  if (error?.kind === 'unavailable' || error?.kind === 'unknown') throw error;
  return error === null ? [] : [`${what} was not restored: ${error.message}`];
}

/** `left` are the copy's jobs as a former primary. Those that are unchanged since give way to `jobs`. */
export async function applyJobs(
  { operations, setSchedule, store, siteId }: CataloguePorts,
  copy: Copy | null,
  jobs: Settings['jobs'],
  left: Settings['jobs'] = [],
): Promise<string[]> {
  const tenant = copy?.name ?? null;
  const own = (copy ?? store.site(siteId))?.jobs ?? [];
  const notes: string[] = [];
  for (const kind of jobKinds) {
    const [job, here, before] = [jobs, own, left].map(all => all.find(each => each.kind === kind));
    const isLeft = here !== undefined && isDeepStrictEqual(here, before) && !siteBoundKinds.includes(kind);
    if (!isLeft && (here?.schedule ?? null) !== null) continue;
    const { paused = false, schedule = null } = job ?? {};
    if (paused) await operations.pauseJobs({ kind, tenant });
    else if (isLeft && here.paused) await operations.resumeJobs({ kind, tenant });
    if (isDeepStrictEqual(schedule, here?.schedule ?? null)) continue;
    notes.push(
      ...(await noteOn(
        `the ${kind} schedule of ${tenant ?? 'the site'}`,
        setSchedule(kind, tenant, schedule),
      )),
    );
  }
  return notes;
}

export async function applyParameters(
  { store, root }: CataloguePorts,
  id: number,
  { parameters }: Settings,
): Promise<void> {
  if (Object.keys(parameters).length === 0) return;
  await store.addParameters(id, parameters);
  await root().rootState.refreshCluster();
}

export async function applyToTenant(
  ports: CataloguePorts,
  copy: Copy,
  record: TenantRecord,
): Promise<string[]> {
  const { protection, jobs } = record;
  await applyParameters(ports, copy.id, record);
  const notes = await applyJobs(ports, copy, jobs);
  if (protection === null || copy.protection?.origin === 'tenant') return notes;
  const protecting = ports.askLeader(copy, { kind: 'protect', protection });
  return [...notes, ...(await noteOn(`the protection mode of ${copy.name}`, protecting))];
}

export async function applyToSite(
  ports: CataloguePorts,
  site: SiteRecord | undefined,
  tokens: readonly TokenRecord[],
): Promise<string[]> {
  const notes = await applyJobs(ports, null, site?.jobs ?? []);
  for (const token of tokens) {
    const { name, scope, hash } = token;
    const known = ports.store.entry(keyOf(token))?.record;
    if (token.isRevoked || (known?.kind === 'token' && known.isRevoked)) continue;
    notes.push(...(await noteOn(`token ${name}`, ports.tokens.add(name, scope, hash))));
  }
  return notes;
}
