/** What both sides of a move share: their dependencies, and the list of moves in the site's state. */
import { ObError } from '../../base/errors.ts';
import type { Settings } from '../catalogue/entries.ts';
import type { CataloguePorts } from '../catalogue/ports.ts';
import type { SiteCatalogue } from '../catalogue/site-catalogue.ts';
import type { Invitation } from '../site/pairing/invitation-text.ts';
import type { SiteRoute } from '../site/pairing/paired-site-client.ts';
import type { SiteState, SiteStore } from '../site/site-store.ts';
import { movesMax } from './limits.ts';
import type { MoveOffer } from './messages.ts';
import type { Move } from './move-core.ts';

export interface MovePorts extends CataloguePorts {
  readonly siteStore: SiteStore;
  readonly catalogue: Pick<SiteCatalogue, 'sites' | 'names' | 'archives'>;
  readonly siteName: string;
  readonly advertise: () => string | null;
  /** This site's TLS pin. */
  readonly pin: () => string;
  /** Uses an invitation, and returns the unchecked response. A retry returns the same credential. */
  readonly redeem: (invitation: Invitation, offer: MoveOffer) => Promise<unknown>;
  readonly ask: (route: SiteRoute, request: object) => Promise<unknown>;
  /** Ends the replication connections of this user on every server that responds. */
  readonly disconnect: (user: string) => Promise<void>;
}

/** The parts of a move, as its command reports them. */
export const departurePhases = [
  'copy the tenant',
  'switch over',
  'protect it at the new pair',
  'remove the old copies',
] as const;

/** What a move is doing, in the memory of the root service. */
export interface Course {
  detail: string;
  /** When `detail` last changed or the new pair last reported `isSecuring`, on the monotonic clock. */
  changedAt: number;
  /** When the other site last responded. */
  heardAt: number;
  failedCopies: number;
  /** At the new site: `ArrivalReport.isSecuring`, as of the last look. */
  isSecuring?: boolean;
  /** How many of `departurePhases` have ended. */
  phase?: number;
  /** The tenant's settings, as the old site last sent them. */
  settings?: Settings | undefined;
  /** Set when a departure has ended: why it was rolled back, or null. */
  outcome?: string | null;
}

/** `again`: the next step is due at once. `rest`: nothing is to be done before the next request. */
export type Pace = 'again' | 'rest' | { readonly waitsFor: string };

export const moveRefused = (tenant: string, why: string, next: string): ObError =>
  new ObError('OBS_MOVE_REFUSED', { tenant, why, next });

/** Adds a move, in place of earlier ones of the tenant that have ended or never begun. */
export function withMove({ moves = [] }: SiteState, move: Move): Pick<SiteState, 'moves'> {
  const others = moves.filter(
    ({ name, stage }) => name !== move.name || (stage !== 'invited' && stage !== 'cancelled'),
  );
  if (others.some(({ name, stage }) => name === move.name && stage !== 'ending' && stage !== 'secured'))
    throw moveRefused(move.name, 'it is already being moved', 'Wait until that move has ended');
  const spare =
    others.length < movesMax
      ? undefined
      : others.find(({ stage }) => stage === 'invited' || stage === 'cancelled' || stage === 'secured');
  if (others.length >= movesMax && spare === undefined)
    throw moveRefused(move.name, `${movesMax} moves are in progress`, 'Wait until one has ended');
  return { moves: [...others.filter(each => each !== spare), move] };
}

/** While a tenant arrives, the catalogue leaves its standby alone, even if the tenant once left this pair. */
export function setArriving({ store }: MovePorts, { incarnation }: Move, isArriving: boolean): void {
  for (const known of [store.returning, store.arriving]) known[isArriving ? 'add' : 'delete'](incarnation);
}

/** `change` gets the move as it is stored when its turn comes. */
export function amendMove<Kind extends Move>(
  { siteStore }: MovePorts,
  { id }: Kind,
  change: (move: Kind) => Partial<Kind>,
): Promise<void> {
  return siteStore.update(({ moves = [] }) => ({
    moves: moves.map(each => (each.id === id ? { ...each, ...change(each as Kind) } : each)),
  }));
}

export const forgetMove = ({ siteStore }: MovePorts, { id }: Move): Promise<void> =>
  siteStore.update(({ moves = [] }) => ({ moves: moves.filter(each => each.id !== id) }));

/** Whether the restart check of the copy here would ask the move's other site. */
export async function isFollowed({ store, followers }: MovePorts, move: Move): Promise<boolean> {
  const copy = store.copiesOf(move.incarnation).find(({ name }) => name === move.name);
  return copy !== undefined && (await followers(copy.id)).some(({ site }) => site === move.siteId);
}
