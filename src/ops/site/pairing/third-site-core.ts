/** Tells the sites of a pair from the third sites that follow them, and chooses a standby's source. Pure. */
import type { TenantInfo } from '../../../api/tenant-types.ts';
import { isSealed } from '../../../api/status/tenant-state.ts';
import { ObError } from '../../../base/errors.ts';
import { idOf, isPinned, isReaderCredential, userOf } from './credential.ts';
import { endedPairingsMax, pairingsMax } from '../limits.ts';
import type { Observation, RemoteTenant } from '../reconcile/reconcile-core.ts';
import type { Pairing, Reader, SiteState } from '../site-store.ts';

/** The sites that share all tenants with this one by an invitation, and are not its third sites. */
export const partnersOf = (pairings: readonly Pairing[]): Pairing[] =>
  pairings.filter(({ secret, pattern, isThird }) => isPinned(secret) && pattern === '*' && isThird !== true);

/** The partners that accept an introduction from this site. The pair accepts none from its third site. */
export function partnersToMeet(pairings: readonly Pairing[]): Pairing[] {
  const partners = partnersOf(pairings);
  return partners.length > 1 && partners.some(({ isIntroduced }) => isIntroduced) ? [] : partners;
}

/** The pairings after one has ended. If that was the last partner, a sole third site takes its place. */
export function withHeir(remaining: readonly Pairing[], ended: Pairing): readonly Pairing[] {
  const [successor, ...others] = remaining.filter(
    ({ isThird, pattern }) => isThird === true && pattern === '*',
  );
  const isVacant = partnersOf([ended]).length > 0 && partnersOf(remaining).length === 0;
  if (!isVacant || successor === undefined || others.length > 0) return remaining;
  const { isThird: _, ...partner } = successor;
  return remaining.map(each => (each === successor ? partner : each));
}

export const readerOf = ({ readers = [] }: Pick<SiteState, 'readers'>, user: string): Reader | undefined =>
  readers.find(({ secret }) => userOf(secret) === user);

/** The third site, read-only or not, that logs in as this user. */
export function thirdSiteOf(
  state: SiteState,
  user: string,
): (Reader & Pick<Pairing, 'replaced'>) | undefined {
  const pairing = state.pairings.find(({ secret, isThird }) => isThird && userOf(secret ?? '') === user);
  return pairing?.secret ? { ...pairing, secret: pairing.secret } : readerOf(state, user);
}

/** The pairings among which a command chooses if it names no site. */
export function withoutThirdSites(pairings: readonly Pairing[]): readonly Pairing[] {
  const others = pairings.filter(({ secret, isThird }) => secret !== null && isThird !== true);
  return others.length > 0 ? others : pairings;
}

export function withReader(readers: readonly Reader[], reader: Reader): Reader[] {
  if (readers.length >= pairingsMax)
    throw new ObError('OBS_SITE_PAIRING_INVALID', { why: `a site can have at most ${pairingsMax} readers` });
  return [...readers, reader];
}

type Ended = Pick<Pairing, 'secret' | 'id'> & Partial<Pick<Pairing, 'isFollower'>>;

/** All credentials of a third site have one id, so that site tells its pairings apart by the site's id. */
export const endedKeyOf = ({ secret, id, isFollower }: Ended): string =>
  isFollower === true ? `${idOf(secret ?? '')} ${id}` : idOf(secret ?? '');

/** Records that an operator has ended a pairing, so that no introduction brings it back. */
export const withEnded = (
  { endedPairings = [] }: SiteState,
  ended: Ended,
): Pick<SiteState, 'endedPairings'> =>
  isPinned(ended.secret) || isReaderCredential(ended.secret)
    ? { endedPairings: [...endedPairings, endedKeyOf(ended)].slice(-endedPairingsMax) }
    : {};

/**
 * Returns a test of whether a standby must change to this pairing's site, which lists its primary. Among
 * three sites, a role change leaves the third on the old primary, and the credential for that site opens no
 * other. A source that an operator has set with a tenant's user stays.
 */
export function sourceTestFor(
  pairing: Pairing,
  { state, remote }: Observation,
): (standby: TenantInfo, primary: Pick<RemoteTenant, 'incarnation' | 'epoch'>) => boolean {
  const { site, secret } = pairing;
  if (secret === null || !state.pairings.some(each => each.isThird ?? each.isIntroduced)) return () => false;
  // A replaced primary may not know it yet, and list itself too.
  const rivals = new Map<string, number>();
  for (const [other, listed] of remote)
    for (const { incarnation, role, epoch = 0 } of other === site ? [] : listed)
      if (role === 'PRIMARY') rivals.set(incarnation, Math.max(epoch, rivals.get(incarnation) ?? 0));
  return (standby, { incarnation, epoch = 0 }) => {
    const user = /\bUSER=((site|reader):\S+)@/.exec(standby.standby?.source ?? '')?.[1];
    return (
      standby.incarnation === incarnation &&
      standby.role === 'STANDBY' &&
      standby.switchoverStatus === 'NORMAL' &&
      standby.fenced !== true &&
      !isSealed(standby) &&
      user !== undefined &&
      user !== userOf(secret) &&
      epoch >= standby.roleEpoch &&
      epoch > (rivals.get(incarnation) ?? 0)
    );
  };
}
