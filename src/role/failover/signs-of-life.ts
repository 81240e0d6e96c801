/**
 * Decides from all evidence whether a primary that did not answer its probe is alive. Pure. Times are
 * monotonic.
 *
 * A primary that died a moment ago has left recent signs too, so only a sign that arrives during the watch
 * proves life. Must never call a primary silent while a channel may still hear from it (W13).
 */
import type { Scn } from '../../base/scalars.ts';
import { signInFlightMs } from '../limits.ts';

export type SignChannel = 'subscription' | 'login' | 'pairing' | 'observer' | 'archive';

/** What one channel knows about the primary. */
export interface Sighting {
  readonly channel: SignChannel;
  /** The time of its last sign of life, or null if it has had none. */
  readonly heardAt: number | null;
  /** A live primary gives this channel another sign by this time. */
  readonly dueAt: number;
}

/** The last message of a log subscription, which may have ended since. */
export interface LastMessage {
  /** Null if it came before this leadership. */
  readonly at: number | null;
  /** The closed SCN that the source had reported. */
  readonly scn: Scn;
  /** That SCN is in the future, so later ones count entries instead of time. */
  readonly isAhead?: boolean;
}

export interface Evidence {
  /** The time at which the channels were asked. */
  readonly at: number;
  readonly sightings: readonly Sighting[];
  /** Null for a standby that has never heard from a network source. */
  readonly lastMessage: LastMessage | null;
}

type Verdict =
  | { readonly kind: 'alive'; readonly channels: readonly SignChannel[] }
  | { readonly kind: 'undecided' | 'silent' };

/** `since` is the start of the watch. */
export function judgeLife({ at, sightings, lastMessage }: Evidence, since: number): Verdict {
  const fresh = sightings.filter(({ heardAt }) => heardAt !== null && heardAt > since + signInFlightMs);
  if (fresh.length > 0) return { kind: 'alive', channels: [...new Set(fresh.map(each => each.channel))] };
  // All signs of life stop when the primary dies. So do not wait for a sign that stopped together with the
  // log subscription.
  const lostAt = (lastMessage?.at ?? Number.NEGATIVE_INFINITY) + signInFlightMs;
  const isAwaited = ({ channel, heardAt, dueAt }: Sighting): boolean =>
    at < dueAt && (channel === 'subscription' || heardAt === null || heardAt > lostAt);
  return { kind: sightings.some(isAwaited) ? 'undecided' : 'silent' };
}

/** Likewise, an archive is watched only if it is ahead of the subscription, by the primary's own SCNs. */
export const outlivesSubscription = (archivedScn: Scn, lastMessage: LastMessage | null): boolean =>
  lastMessage === null ||
  archivedScn - lastMessage.scn > (lastMessage.isAhead === true ? 0 : signInFlightMs * 1_000);
