/** The one check of another server's release. Nothing else asks which release a peer runs. */
import { ObError } from './errors.ts';

/** The oldest release beside which this one runs. An older site upgrades through it. */
export const oldestPeerRelease = '0.8.0';

function rankOf(release: string): number {
  const [major, minor] = release.split('.');
  return Number(major) * 1_000 + Number(minor);
}

export const isOlderRelease = (release: string, than: string): boolean => rankOf(release) < rankOf(than);

/** `release` is null for a peer that is too old to report it. Throws OBS_RELEASE_TOO_OLD. */
export function mustBeSupported(peer: string, release: string | null): void {
  if (release !== null && !isOlderRelease(release, oldestPeerRelease)) return;
  const runs = release === null ? `a release before ${oldestPeerRelease}` : `release ${release}`;
  throw new ObError('OBS_RELEASE_TOO_OLD', { peer, runs, oldest: oldestPeerRelease });
}
