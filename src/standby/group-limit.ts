/**
 * The SCN up to which one replica of a group's member may apply its log. It asks how far the other members
 * are complete only while it holds log back, so an idle group costs nothing.
 *
 * Must never pass an SCN up to which some member is not complete: a failover could then not cut all members
 * at one SCN (Y2).
 */
import { type Scn, scn, scnUnlimited, type WallMicros } from '../base/scalars.ts';
import type { Clock, Timer } from '../platform/clock.ts';
import { groupPollMs, groupPollMsMax, groupStallMs } from './limits.ts';

type Members = readonly { readonly name: string; readonly incarnation: string }[];

/** Log up to `scn` may be applied, and beyond that as far as all `members` are complete. */
export interface LimitRule {
  readonly scn: Scn;
  readonly members: Members;
}

export interface GroupLimitOptions {
  readonly clock: Clock;
  /** The closed SCN of that member's durable log at this site, or 0 if it does not respond. Never rejects. */
  readonly completeScn: (member: Members[number]) => Promise<Scn>;
  /** The log is a primary's, so all of it may be applied. */
  readonly isOwnLog: () => boolean;
  readonly onChange: () => void;
}

export class GroupLimit {
  readonly #options: GroupLimitOptions;
  #rule: LimitRule | null = null;
  #completeScn = scn(0);
  #askedAt = 0;
  #pauseMs = 0;
  /** The slowest member, and since when the answers have not raised the limit. */
  #stall: { readonly member: string | undefined; readonly since: number } | null = null;
  /** Set from `raise` until the response. A cancelled request is recognised by its identity. */
  #request: Timer | null = null;

  constructor(options: GroupLimitOptions) {
    this.#options = options;
  }

  get isSet(): boolean {
    return this.#rule !== null;
  }

  get scn(): Scn {
    if (this.#rule === null || this.#options.isOwnLog()) return scnUnlimited;
    return scn(Math.max(this.#rule.scn, this.#completeScn));
  }

  /** The member that has kept the limit from rising for a long time, or null. */
  get stalledMember(): string | null {
    const { member = null, since = Number.POSITIVE_INFINITY } = this.#stall ?? {};
    return this.#options.clock.now() - since >= groupStallMs ? member : null;
  }

  /** Whether the limit is at least as new as that time. */
  isAsOf(time: WallMicros): boolean {
    return this.#rule?.members.length === 0 || this.#askedAt >= time;
  }

  set(rule: LimitRule | null): void {
    if (JSON.stringify(rule) === JSON.stringify(this.#rule)) return;
    this.#rule = rule;
    this.forget();
    this.#options.onChange();
  }

  /** The members' logs may have been truncated since they were asked. */
  forget(): void {
    this.#request?.cancel();
    this.#request = null;
    this.#completeScn = scn(0);
    this.#pauseMs = 0;
    this.#stall = null;
  }

  /** Asks the members again. The pause grows while their answer stays the same. */
  raise(): void {
    const members = this.#rule?.members ?? [];
    if (this.#request !== null || members.length === 0) return;
    const { clock, completeScn, onChange } = this.#options;
    const request = clock.after(this.#pauseMs, () => {
      const askedAt = clock.wall();
      void Promise.all(members.map(member => completeScn(member))).then(answers => {
        if (this.#request !== request) return;
        this.#request = null;
        this.#askedAt = askedAt;
        const complete = scn(Math.min(...answers));
        const hasMoved = complete > this.#completeScn;
        if (hasMoved) this.#completeScn = complete;
        const member = members[answers.indexOf(complete)]?.name;
        this.#stall = hasMoved ? null : { member, since: this.#stall?.since ?? clock.now() };
        const longerMs = Math.min(groupPollMsMax, Math.ceil(this.#pauseMs * 1.1));
        this.#pauseMs = hasMoved ? groupPollMs : Math.max(groupPollMs, longerMs);
        onChange();
      });
    });
    this.#request = request;
  }
}
