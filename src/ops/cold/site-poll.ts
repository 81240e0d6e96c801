/**
 * The site poll: a root service follows the cold records of a paired site, and compares them with its own. A
 * token that stands there shows that the other copy has not changed. That keeps a cold standby current, and
 * answers a cold primary's restart check. Must never store a contact before the records that it does not
 * cover are dealt with (Z5).
 */
import { z } from 'zod';
import { ObError } from '../../base/errors.ts';
import { scn } from '../../base/scalars.ts';
import { sitePollTokensMax } from '../../replica/cold/limits.ts';
import type { ColdView } from '../../replica/cold/view.ts';
import { coldProtection } from '../../replica/leader/protection-messages.ts';
import { momentOf } from '../../replica/moment.ts';
import { type ColdEntry, type ColdPage, type ColdSite, restartCheckWaiverOf } from '../../sys/cold-record.ts';
import { ColdProtector, type ColdProtectorOptions } from './protection.ts';

const remoteSchema = z.object({
  id: z.int(),
  token: z.string().max(64),
  epoch: z.int(),
  isPending: z.boolean(),
  isOrdered: z.boolean(),
  protection: coldProtection.optional(),
});
type Remote = z.output<typeof remoteSchema>;

const pageSchema = z.object({
  entries: z.array(remoteSchema),
  gone: z.array(z.int()),
  cursor: z.int(),
  head: z.object({ run: z.int(), scn: z.int().min(0).transform(scn) }).nullable(),
});

/** What one paired site may see of a page. */
export const sitePollPageOf = ({ entries, gone, cursor, head }: ColdPage, site: string): object => ({
  entries: entries
    .filter(({ peer }) => peer === site)
    .map(({ id, token, epoch, isPending = false, isOrdered, role, protection }) => ({
      id,
      token,
      epoch,
      isPending,
      isOrdered,
      ...(role === 'PRIMARY' && { protection }),
    })),
  gone: [...gone, ...entries.filter(({ peer }) => peer !== site).map(({ id }) => id)],
  cursor,
  // Until 0.10: without `marksWakes`, a site of 0.8.0 cools no tenant while its archive is away.
  head: head && { run: head.run, scn: head.scn, marksWakes: true },
});

type Verdict = 'keep' | 'confirm' | 'release' | 'wake' | 'doubt' | 'trust';

/** `remote` was read after `own`. A standby's record is stored after its primary's, while that is pending. */
function verdictOn(own: ColdEntry, remote: Remote | undefined, site: ColdSite): Verdict {
  if (own.role !== 'PRIMARY' || own.isOrdered) {
    if (remote === undefined) return 'release';
    // The doubt concerned a primary that has since given the tenant away.
    if (own.isDoubted === true) return 'trust';
    return own.isPending === true && !remote.isPending ? 'confirm' : 'keep';
  }
  if (own.isPending === true) return 'keep';
  if (remote === undefined) {
    // A primary that has passed its check keeps running without its standby, as a warm one does.
    const { hasServed, confirmedBy } = restartCheckWaiverOf(own, site);
    if (!hasServed && confirmedBy === null) return 'release';
    return own.isDue === true ? 'keep' : 'wake';
  }
  const isDoubted = remote.isOrdered || remote.epoch > own.epoch;
  if (isDoubted === (own.isDoubted === true)) return 'keep';
  return isDoubted ? 'doubt' : 'trust';
}

export interface SitePollOptions extends ColdProtectorOptions {
  readonly view: ColdView;
  readonly ask: (after: number) => Promise<unknown>;
}

export class SitePoll {
  readonly #options: SitePollOptions;
  /** By the tenant's id at the other site. */
  readonly #remotes = new Map<number, Remote>();
  readonly #protector: ColdProtector;
  /** As of the last comparison. */
  #byToken: ReadonlyMap<string, Remote> = new Map();
  #cursor = 0;
  #peerPeriod: number | undefined;
  /** Both cursors as of the last comparison. */
  #compared = '';

  constructor(options: SitePollOptions) {
    this.#options = options;
    this.#protector = new ColdProtector(options);
  }

  /** Throws what the other site and the sys tenant throw. */
  async round(): Promise<void> {
    const { clock, table, view, peer, ask } = this.#options;
    await view.refresh();
    const { cursor: upTo } = view;
    const [time, asked] = [clock.wall(), momentOf(clock)];
    for (;;) {
      const page = pageSchema.safeParse(await ask(this.#cursor)).data;
      const isStuck = page?.head === null && page.cursor <= this.#cursor;
      if (page === undefined || isStuck || this.#remotes.size > sitePollTokensMax)
        throw new ObError('OBS_PEER_PROTOCOL', {
          address: peer,
          what: 'its list of cold tenants is malformed',
        });
      for (const id of page.gone) this.#remotes.delete(id);
      for (const remote of page.entries) this.#remotes.set(remote.id, remote);
      this.#cursor = page.cursor;
      if (page.head === null) continue;
      // A restarted site may have been put back to an older state, which the changes would not show.
      if (page.head.run !== (this.#peerPeriod ??= page.head.run)) return this.#forget();
      await this.compare(upTo);
      await this.#protector.update(view.entries.values(), this.#byToken, asked);
      const { run: peerRun, ...head } = page.head;
      return table.heard(peer, { ...head, time, peerRun, marksWakes: true }, this.#remotes.size > 0);
    }
  }

  /** Judges the records that this site had at the cursor `upTo`. */
  async compare(upTo: number): Promise<void> {
    const { table, view, peer } = this.#options;
    const cursors = `${upTo} ${this.#cursor}`;
    if (cursors === this.#compared) return;
    const remotes = new Map([...this.#remotes.values()].map(remote => [remote.token, remote]));
    // A primary that has become cold during this round is newer than the list.
    const isListed = ({ role, number, change }: ColdEntry): boolean =>
      (role === 'PRIMARY' && number > table.site.run ? change : number) <= upTo;
    const own = [...view.entries.values()].filter(entry => entry.peer === peer && isListed(entry));
    const verdicts = Object.groupBy(own, entry => verdictOn(entry, remotes.get(entry.token), table.site));
    await table.flag(verdicts.doubt ?? [], { isDoubted: true });
    await table.release(verdicts.release ?? []);
    await table.flag(verdicts.wake ?? [], { isDue: true });
    await table.flag(verdicts.trust ?? [], { isDoubted: false });
    await table.confirm(verdicts.confirm ?? []);
    this.#compared = cursors;
    this.#byToken = remotes;
  }

  #forget(): void {
    this.#remotes.clear();
    this.#cursor = 0;
    this.#peerPeriod = undefined;
    this.#compared = '';
  }
}
