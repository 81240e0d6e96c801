/** Chooses what a restore or an export of a whole archive takes, and up to which SCN. */
import { type ActionResult, selectTenants } from '../../api/tenant-batch.ts';
import type { History } from '../../archive/catalogue/inventory.ts';
import { ArchiveReader } from '../../archive/restore-reader.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { momentText } from '../../base/moment.ts';
import { type Scn, scn } from '../../base/scalars.ts';
import type { Clock } from '../../platform/clock.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import { restorableScn } from '../../role/group/cut.ts';

export interface PlannedTenant extends History {
  /** Null for the end of its archive. */
  readonly until: Scn | null;
}

export const isWanted = ({ state }: History): boolean => state === 'living' || state === 'uncertain';

/** The members of a group stop at the last SCN that all their archives have. Throws OBS_SITE_NO_MATCH. */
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
    const cut = await cutOf(archive, members, time).then(
      until => ({ until, note: `with group ${group} at ${momentText(until)}` }),
      (error: unknown) => {
        if (!isObError(error)) throw error;
        const next = 'restore its members one by one';
        return {
          absence: new ObError('OBS_GROUP_REFUSED', { what: 'restore', group, why: error.message, next }),
        };
      },
    );
    for (const member of members) cuts.set(member, cut);
  }
  const until = time === null ? null : scn(time);
  return selectTenants(histories, pattern).map(history => ({ ...history, until, ...cuts.get(history) }));
}

async function cutOf(
  { store, clock }: Parameters<typeof planTenants>[0],
  members: readonly History[],
  time: number | null,
): Promise<Scn> {
  const epochs = members.map(async ({ incarnation, absence }) => {
    if (absence !== null) throw absence;
    return new ArchiveReader({ store, clock, identity: { incarnation } }).archivedEpochs();
  });
  const last = restorableScn(await Promise.all(epochs));
  if (last >= (time ?? 1)) return scn(time ?? last);
  const why = `they share one history only up to ${momentText(last)}`;
  throw new ObError('OBS_SITE_TENANT_NOT_ARCHIVED', { tenant: 'the members', dest: store.name, why });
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
  return note === '' ? result : { ...result, detail: `${result.detail}; ${note}` };
}
