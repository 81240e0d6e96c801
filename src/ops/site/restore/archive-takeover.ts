/** The guards and the fence with which a restored site takes an archive over from the site that wrote it. */
import type { SiteRestoreRequest } from '../../../api/site/site-types.ts';
import { type Heads, readHeads } from '../../../archive/catalogue/inventory.ts';
import { EpochFence } from '../../../archive/chain/epoch-fence.ts';
import type { ArchiveAccess } from '../../../archive/archive-format.ts';
import { idleArchiveMsDefault } from '../../../archive/limits.ts';
import { QuietMarkers } from '../../../archive/watermark/quiet-markers.ts';
import { isObError, ObError } from '../../../base/errors.ts';
import { roleEpoch } from '../../../base/scalars.ts';
import { sleep } from '../../../platform/clock.ts';
import { isStopProved } from '../../../role/failover/stop-proof.ts';
import { archiveSignMsMax, archiveSignSlackMs } from '../../../role/limits.ts';

type SiteAccess = Omit<ArchiveAccess, 'tenant'>;

/** Throws OBS_ROLE_STOP_UNPROVEN. A restored site shares no lease with the old one, and cannot ask it. */
export function mustBeDeclaredDown({ primaryDown, force }: SiteRestoreRequest): void {
  if (isStopProved({ isDeclaredDown: primaryDown || force })) return;
  throw new ObError('OBS_ROLE_STOP_UNPROVEN', {
    nextStep:
      'Make sure that the old site has stopped, or that no client can reach it. Then repeat the command with --primary-down.',
  });
}

/**
 * Throws OBS_SITE_ARCHIVE_IN_USE if another site has written since `heads` were read, at the monotonic time
 * `readAt`. One tenant's sign of life stops the takeover of all, because a dormant tenant may give none. Only
 * a change counts, because the times in an archive are those of another site's clock.
 */
export async function mustBeAbandoned(
  { store, clock, siteId }: SiteAccess,
  heads: Heads,
  readAt: number,
): Promise<void> {
  const foreign = [...heads.values()].flatMap(head =>
    isObError(head) || head.owner?.siteId === siteId ? [] : head,
  );
  if (foreign.length === 0) return;
  const renewals = new Set(foreign.map(({ life }) => life.renewMs));
  const periodMs =
    Math.min(Math.max(idleArchiveMsDefault, ...renewals), archiveSignMsMax) + archiveSignSlackMs;
  await sleep(clock, Math.max(0, readAt + periodMs - clock.now()));
  const latest = await readHeads(
    store,
    clock,
    foreign.map(({ tenant }) => tenant),
  );
  for (const { tenant, epoch, life } of foreign) {
    const head = latest.get(tenant.incarnation);
    if (isObError(head)) throw head;
    if (head !== undefined && (head.epoch > epoch || head.life.scn > life.scn))
      throw new ObError('OBS_SITE_ARCHIVE_IN_USE', { dest: store.name, tenant: tenant.name });
  }
}

/** A chain that does not fold takes no claim, and shows no sign of its primary's life. */
function hasBrokenChain(heads: Heads, incarnation: string): boolean {
  const head = heads.get(incarnation);
  return isObError(head) && head.kind === 'corrupt';
}

/**
 * Stops the primary of a history that this site does not continue. All of its log stays restorable. A broken
 * chain is left as it is, so that it is whole again when its missing manifest is put back.
 */
export async function fenceHistory(access: SiteAccess, heads: Heads, incarnation: string): Promise<void> {
  if (hasBrokenChain(heads, incarnation)) return;
  const head = heads.get(incarnation);
  if (isObError(head)) throw head;
  if (head === undefined) return;
  if (head.owner?.siteId === access.siteId) {
    // An earlier attempt may have failed between its claim and its notice.
    await new QuietMarkers(access.store, incarnation).announceClaim(head.epoch);
    return;
  }
  const { tenant } = head;
  const fence = new EpochFence({ ...access, tenant });
  const { kind } = await fence.claimEpoch({
    mustNotify: true,
    epoch: roleEpoch(head.epoch + 1),
    operationId: access.random.uuid(),
    cut: (await fence.head()).end,
    precedesWrites: true,
  });
  if (kind === 'lost')
    throw new ObError('OBS_SITE_ARCHIVE_IN_USE', { dest: access.store.name, tenant: tenant.name });
}
