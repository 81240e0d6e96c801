/**
 * Finds the current primary for a standby. The standby queries its source, which queries its own source if it
 * is a standby too. The result is stored in the row, because it is needed when the source is unreachable. If
 * the source was primary and switched over, the standby follows the new primary automatically; one configured
 * to follow a standby keeps its source.
 *
 * Must never change the source during a role change, or to a primary that this site cannot reach.
 */
import { isObError } from '../../base/errors.ts';
import type { ControlReply } from '../protocol/control-ops.ts';
import type { Follower } from '../ports.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import { holdsWrites, isUnfinished, type KnownPrimary, type RoleRow } from '../row.ts';
import { describeSite, describeSource, type Search } from '../switchover/seal-search.ts';
import { change, load, rowChanged } from '../transition.ts';

const pauseFactorMax = 60;

/** Only an unfenced, unsealed standby with no role change searches for its primary. */
export const searches = (row: RoleRow): boolean =>
  row.role === 'STANDBY' && row.fenced === null && row.sealed === null && !isUnfinished(row);

/** Returns the best known primary: this site, the one that fenced it, or the one last reported. */
export function primaryOf(context: RoleContext, row: RoleRow): KnownPrimary | null {
  if (holdsWrites(row)) return { epoch: row.epoch, site: row.site, address: context.settings.address };
  const { fenced, primary } = row;
  const heard = fenced?.by ?? null;
  return heard === null || heard.address === null || (primary?.epoch ?? 0) > heard.epoch ? primary : heard;
}

/** A source that used to be primary, and the current primary. */
export interface Succession {
  readonly source: string;
  readonly primary: KnownPrimary & Follower;
}

/**
 * Queries the source until it names the primary of the newest epoch. Returns the succession if the primary
 * has changed, and null if it has not or there is no source to ask.
 */
export function* findPrimary(context: RoleContext): Procedure<Succession | null> {
  for (let tries = 1; searches(context.row()); tries += 1) {
    try {
      const { found, addresses } = yield* describeSource(context);
      if (addresses.length === 0) return null;
      const told = found?.description.primary ?? null;
      if (found !== null && told !== null && told.epoch >= context.row().epoch) {
        const { primary: before, leaving } = context.row();
        const { site: source } = found.description;
        const { address } = told;
        const wasPrimary = before?.site === source || leaving === source;
        const handedOn = wasPrimary && told.site !== source && address !== null;
        yield* remember(context, told, handedOn ? source : null);
        return handedOn ? { source: found.address, primary: { ...told, address } } : null;
      }
    } catch (error) {
      if (!isObError(error)) throw error;
    }
    yield* pause(context, tries);
  }
  return null;
}

/** Backs off linearly with the number of failed attempts. */
export const pause = (context: RoleContext, tries: number): Procedure<void> =>
  call('timer', 'sleep', context.settings.fenceRetryMs * Math.min(tries, pauseFactorMax));

/** Returns true once the new primary responds, or false if the epoch or this site's role changes first. */
export function* reachPrimary(context: RoleContext, { source, primary }: Succession): Procedure<boolean> {
  for (let tries = 1; ; tries += 1) {
    const row = context.row();
    if (!searches(row) || row.epoch !== primary.epoch) return false;
    const { found } = yield* describePrimary(context, [source]);
    if (found?.description.role === 'PRIMARY') return true;
    yield* pause(context, tries);
  }
}

/** Runs in the lane, so that it cannot restart pulling that another role change has stopped. */
export function* followPrimary(
  context: RoleContext,
  { source, primary }: Succession,
): Procedure<ControlReply> {
  const row = yield* load(context);
  const sources = yield* call('peers', 'sourceAddresses');
  if (!searches(row) || row.epoch !== primary.epoch) return { kind: 'noted' };
  // An operator may have chosen another source meanwhile.
  if (sources.includes(source)) yield* call('local', 'follow', primary.address);
  yield* remember(context, primary, null);
  return { kind: 'noted' };
}

function* remember(context: RoleContext, told: KnownPrimary, leaving: string | null): Procedure<void> {
  const { epoch, site, address } = told;
  const { primary: known, leaving: left = null } = context.row();
  if (known?.epoch === epoch && known.site === site && known.address === address && left === leaving) return;
  yield* change(
    context,
    row => {
      if (!searches(row)) throw rowChanged(row);
    },
    row => ((row.primary?.epoch ?? 0) > epoch ? row : { ...row, primary: told, leaving }),
  );
}

/** Returns the primary of the newest epoch, if its address is known. */
export const knownPrimary = ({ epoch, primary, site }: RoleRow): Follower | null =>
  primary === null || primary.epoch < epoch || primary.address === null || primary.site === site
    ? null
    : { site: primary.site, address: primary.address };

/** Probes the known primary, unless it is one of `sources`. */
export function* describePrimary(context: RoleContext, sources: readonly string[]): Procedure<Search> {
  const address = knownPrimary(context.row())?.address;
  if (address === undefined || sources.includes(address)) return { found: null, failure: null };
  return yield* describeSite(context, address);
}
