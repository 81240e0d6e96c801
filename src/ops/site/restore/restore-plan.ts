/** Chooses what a restore or an export of a whole archive takes, and up to which SCN. */
import { type ActionResult, selectTenants } from '../../../api/tenant-batch.ts';
import { findTenant } from '../../../archive/archive-format.ts';
import type { History } from '../../../archive/catalogue/inventory.ts';
import { findSalvage, openSalvaged, type Salvage } from '../../../archive/salvage.ts';
import { pipelined } from '../../../archive/store/pipeline.ts';
import { isObError, ObError } from '../../../base/errors.ts';
import { momentText } from '../../../base/moment.ts';
import { type Scn, scn } from '../../../base/scalars.ts';
import type { Clock } from '../../../platform/clock.ts';
import type { ObjectStore } from '../../../platform/object-store.ts';
import { restorableScn } from '../../../role/group/cut.ts';

export interface PlannedTenant extends History {
  /** Null for the end of its archive. */
  readonly until: Scn | null;
  /** It stops early, because its archive or that of another member of its group has lost its end. */
  readonly isShortened?: boolean;
}

const inspectionsMax = 16;

export const isWanted = ({ state }: History): boolean => state === 'living' || state === 'uncertain';

/**
 * Without a time, a tenant stops where its archive ceases to be whole. The members of a group stop at the
 * last SCN that all their archives have. Throws OBS_SITE_NO_MATCH.
 */
export async function planTenants(
  archive: { readonly store: ObjectStore; readonly clock: Clock },
  histories: readonly History[],
  pattern: string,
  time: number | null,
): Promise<PlannedTenant[]> {
  const groups = Map.groupBy(histories.filter(isWanted), ({ record }) => record?.group ?? null);
  const cuts = new Map<History, Partial<PlannedTenant>>();
  for (const [group, members] of groups) {
    if (group === null || members.length < 2) continue;
    const cut = await groupCut(archive, group, members, time).catch((error: unknown) => {
      if (!isObError(error)) throw error;
      const next = 'restore its members one by one';
      return {
        absence: new ObError('OBS_GROUP_REFUSED', { what: 'restore', group, why: error.message, next }),
      };
    });
    for (const member of members) cuts.set(member, cut);
  }
  const until = time === null ? null : scn(time);
  const plan = async (history: History): Promise<PlannedTenant> => {
    const goesToEnd = time === null && isWanted(history) && history.absence === null;
    return {
      ...history,
      until,
      ...(cuts.get(history) ?? (goesToEnd && (await ownCut(archive.store, history)))),
    };
  };
  const planned: PlannedTenant[] = [];
  for await (const tenant of pipelined(selectTenants(histories, pattern), inspectionsMax, plan))
    planned.push(tenant);
  return planned;
}

async function ownCut(store: ObjectStore, { incarnation, note }: History): Promise<Partial<PlannedTenant>> {
  try {
    const salvage = await findSalvage({ store, tenant: await findTenant(store, { incarnation }) });
    if (salvage === null) return {};
    if (salvage.loss === 'none' || salvage.loss === 'past') return { note: noteWith(note, salvage) };
    const { end } = salvage.head.state;
    return end === null ? { absence: salvage.cause } : cutAt(end.scn, note, salvage);
  } catch (error) {
    if (!isObError(error)) throw error;
    return { absence: error };
  }
}

const noteWith = (note: string, { text }: Salvage): string => (note === '' ? text : `${note}; ${text}`);

function cutAt(until: Scn, note: string, salvage: Salvage | null): Partial<PlannedTenant> {
  if (salvage?.loss !== 'end') return { until, note };
  return {
    until,
    state: 'uncertain',
    isShortened: true,
    note: noteWith(note, salvage),
  };
}

async function groupCut(
  archive: Parameters<typeof planTenants>[0],
  group: string,
  members: readonly History[],
  time: number | null,
): Promise<Partial<PlannedTenant>> {
  const opened = await Promise.all(
    members.map(async ({ incarnation, absence }) => {
      if (absence !== null) throw absence;
      return openSalvaged({ ...archive, identity: { incarnation } }, null);
    }),
  );
  const last = restorableScn(await Promise.all(opened.map(({ reader }) => reader.archivedEpochs())));
  const until = scn(time ?? last);
  const shortened = time === null ? opened.find(({ salvage }) => salvage?.loss === 'end') : undefined;
  if (last >= (time ?? 1))
    return cutAt(until, `with group ${group} at ${momentText(until)}`, shortened?.salvage ?? null);
  const why = `they share one history only up to ${momentText(last)}`;
  throw new ObError('OBS_SITE_TENANT_NOT_ARCHIVED', { tenant: 'the members', dest: archive.store.name, why });
}

/** Runs `action` for a wanted tenant, and accounts for any other. */
export async function takeTenant(
  tenant: PlannedTenant,
  action: () => Promise<ActionResult>,
): Promise<ActionResult> {
  const { state, note, incarnation, absence } = tenant;
  if (!isWanted(tenant))
    return {
      state: state === 'rival' ? 'incomplete' : 'skipped',
      detail: `left out ${incarnation}: ${note}`,
    };
  if (absence !== null) throw absence;
  const result = await action();
  return result.detail.includes(note) ? result : { ...result, detail: `${result.detail}; ${note}` };
}
