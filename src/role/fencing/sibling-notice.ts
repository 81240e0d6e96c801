/**
 * Tells every standby the other standbys of its primary (its siblings). One that later misses a switchover
 * then knows where to look for the new primary before it fails over (W15).
 *
 * Must never grant a right or make a site wait for another: a notice only adds sites for a failover to probe.
 */
import { splitAddresses } from '../../base/address.ts';
import { isObError } from '../../base/errors.ts';
import type { ControlReply } from '../protocol/control-ops.ts';
import { roleProbesMax } from '../limits.ts';
import type { Follower } from '../ports.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import { holdsWrites } from '../row.ts';
import { askLeader } from '../protocol/site-request.ts';
import { change, load } from '../transition.ts';

export class SiblingNotices {
  /** Some standby may lack the current list. */
  isDue = false;
  readonly #context: RoleContext;
  /** By site: the last list that was sent, and where to. */
  readonly #told = new Map<string, { readonly address: string; readonly list: string }>();

  constructor(context: RoleContext) {
    this.#context = context;
  }

  /** A standby has logged in. One that missed its notice gets it now, so nothing retries on a timer. */
  standbySeen({ site, address }: Follower): void {
    const told = this.#told.get(site);
    if (told?.address === address && told.list === '[]') return;
    // It may have been created again since, without the list.
    this.#told.delete(site);
    this.isDue = true;
  }

  /** Stores the list that the source sent. It is then passed on to the downstream standbys. */
  *store(siblings: readonly Follower[]): Procedure<ControlReply> {
    const row = yield* load(this.#context);
    if (holdsWrites(row) || JSON.stringify(row.siblings) === JSON.stringify(siblings))
      return { kind: 'noted' };
    yield* change(
      this.#context,
      () => {},
      each => ({ ...each, siblings }),
    );
    this.isDue = true;
    return { kind: 'noted' };
  }

  *send(): Procedure<undefined> {
    this.isDue = false;
    const followers = yield* call('peers', 'followers');
    const row = this.#context.row();
    const siblings = holdsWrites(row) ? [] : (row.siblings ?? []);
    // Sites that followed this one in the past get their list from the primary.
    const upstream = [row.openings.at(-1), ...siblings].map(each => each?.site);
    // The source is listed too, because it logs in here for restart checks.
    const sources = holdsWrites(row) ? [] : (yield* call('peers', 'sourceAddresses')).flatMap(splitAddresses);
    const downstream = followers
      .filter(({ site }) => !upstream.includes(site))
      .filter(({ address }) => !splitAddresses(address).some(each => sources.includes(each)))
      .slice(0, roleProbesMax);
    for (const standby of downstream) {
      const others = [...siblings, ...downstream].filter(({ site }) => site !== standby.site);
      yield* this.#tell(standby, others.slice(0, roleProbesMax));
    }
  }

  *#tell({ site, address }: Follower, siblings: readonly Follower[]): Procedure<void> {
    const list = JSON.stringify(siblings);
    const before = this.#told.get(site)?.list ?? '[]';
    this.#told.set(site, { address, list });
    if (list === before) return;
    try {
      yield* askLeader(this.#context, address, { op: 'sibling-notice', siblings });
    } catch (error) {
      // The standby is down.
      if (!isObError(error)) throw error;
    }
  }
}
