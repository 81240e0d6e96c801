/** Watches a primary that did not answer its probe, until `signs-of-life.ts` calls it alive or silent. */
import { ObError } from '../../base/errors.ts';
import type { InspectedArchive } from './archived-log.ts';
import { archiveWatchPollMs, lifeWatchPollMs } from '../limits.ts';
import { presumedOpenerOf } from '../observer/eligibility.ts';
import { knownPrimary } from '../fencing/primary-search.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import type { RoleRow } from '../row.ts';
import { judgeLife, outlivesSubscription, type Sighting, type SignChannel } from './signs-of-life.ts';

const signs: Readonly<Record<SignChannel, string>> = {
  subscription: 'its log or heartbeats still arrive on the subscription',
  login: 'logins between the two sites still succeed',
  pairing: 'its site still sends requests through the pairing',
  observer: 'the observer still hears from its site',
  archive: 'it still writes to its archive',
};

/** The site of the primary that a failover would replace, if it is known. */
export function primarySiteOf(row: RoleRow): string | null {
  const site = presumedOpenerOf(row, row.epoch) ?? null;
  return site === row.site ? null : site;
}

export function stillAlive(row: RoleRow, address: string, channels: readonly SignChannel[]): ObError {
  const { tenant, epoch } = row;
  const instead = channels.includes('archive')
    ? `To rehearse a recovery, run obstandby drill ${tenant}.`
    : `Use obstandby switchover ${tenant}, which loses no data.`;
  return new ObError('OBS_ROLE_PRIMARY_ALIVE', {
    address,
    site: primarySiteOf(row) ?? 'unknown',
    role: 'PRIMARY',
    epoch,
    // The released name of this detail.
    witnesses: channels.join(' '),
    evidence: `; ${channels.map(channel => signs[channel]).join(', and ')}`,
    nextStep: `${instead} To fail over, stop the primary first, or add --force to promote this standby anyway.`,
  });
}

/**
 * Asks the channels on the network. `since` is the start of the probe, and `sources` are its addresses.
 * Without a `site`, only the log subscription counts. Returns the time that it waited. Throws
 * OBS_ROLE_PRIMARY_ALIVE.
 */
export function* watchNetwork(
  context: RoleContext,
  since: number,
  sources: readonly string[],
  site: string | null = primarySiteOf(context.row()),
): Procedure<number> {
  const row = context.row();
  const address = knownPrimary(row)?.address ?? sources[0];
  // A restored copy replaces no primary, although its log names the site that wrote it.
  if (address === undefined) return 0;
  for (let firstAt: number | undefined; ;) {
    const evidence = yield* call('life', 'evidence', site);
    const verdict = judgeLife(evidence, since);
    firstAt ??= evidence.at;
    if (verdict.kind === 'alive') throw stillAlive(row, address, verdict.channels);
    if (verdict.kind === 'silent') return evidence.at - firstAt;
    yield* call('timer', 'sleep', lifeWatchPollMs);
  }
}

/** Whether a living primary would write to this archive. */
function isWrittenByPrimary(row: RoleRow, head: InspectedArchive['head']): boolean {
  // A site that took the tenant over while it was cold has claimed nothing, but renews its watermark.
  const isTaken = head.isColdPair === true && primarySiteOf(row) !== null;
  return isTaken || (head.epoch >= row.epoch && head.site !== row.site);
}

/** Returns the time that it waited. Throws OBS_ROLE_PRIMARY_ALIVE. */
export function* watchArchives(
  context: RoleContext,
  archives: readonly InspectedArchive[],
): Procedure<number> {
  const row = context.row();
  let waitedMs = 0;
  for (const { name, head } of archives) {
    if (head.log === null || !isWrittenByPrimary(row, head)) continue;
    const { lastMessage } = yield* call('life', 'evidence', null);
    if (outlivesSubscription(head.aliveScn ?? head.closedScn ?? head.log.end.scn, lastMessage))
      waitedMs += yield* watchArchive(row, name);
  }
  return waitedMs;
}

/** Only a change counts, because the times in an archive are those of another site's clock. */
function* watchArchive(row: RoleRow, name: string): Procedure<number> {
  let last = yield* call('life', 'archiveProgress', name);
  if (last === null) return 0;
  const since = last.at;
  let sighting: Sighting = { channel: 'archive', heardAt: null, dueAt: last.unchangedSince + last.periodMs };
  for (let at = since; ;) {
    const evidence = yield* call('life', 'evidence', null);
    const verdict = judgeLife({ at, sightings: [...evidence.sightings, sighting], lastMessage: null }, since);
    if (verdict.kind === 'alive') throw stillAlive(row, name, verdict.channels);
    if (verdict.kind === 'silent') return at - since;
    yield* call('timer', 'sleep', archiveWatchPollMs);
    const next = yield* call('life', 'archiveProgress', name);
    at = next?.at ?? evidence.at;
    if (next === null || next.scn <= last.scn) continue;
    sighting = { channel: 'archive', heardAt: at, dueAt: at + next.periodMs };
    last = next;
  }
}
