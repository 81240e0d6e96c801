/** Tracks callers waiting for log to be archived, or for a seal at its exact end. Pure and bounded. */
import { assert } from '../../base/assert.ts';
import type { LogPosition } from '../../base/log-access.ts';
import { lsn, type RoleEpoch } from '../../base/scalars.ts';
import { samePosition } from '../../codec/clog.ts';
import type { SealRecord } from '../../codec/manifest.ts';
import type { Outcome, Waiter } from './language.ts';
import { archiverWaitersMax } from '../limits.ts';

export interface Answer {
  readonly token: number;
  readonly outcome: Outcome;
}

export class Waiters {
  #waiting: readonly Waiter[] = [];

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** A switchover waits for its seal, or for the flush before it. */
  get isSealing(): boolean {
    return this.#waiting.some(waiter => waiter.kind === 'seal' || waiter.precedesSeal === true);
  }

  add(waiter: Waiter): void {
    assert(this.#waiting.length < archiverWaitersMax, 'callers of an archiver are bounded');
    this.#waiting = [...this.#waiting, waiter];
  }

  forget(token: number): void {
    this.#waiting = this.#waiting.filter(waiter => waiter.token !== token);
  }

  /** A caller waits for log above `archived`. */
  isPressing(archived: number): boolean {
    return this.#waiting.some(waiter => (waiter.kind === 'flush' ? waiter.to : waiter.record.lsn) > archived);
  }

  flushedTo(archived: number): readonly Answer[] {
    return this.#settle(waiter =>
      waiter.kind === 'flush' && waiter.to <= archived ? { kind: 'ok' } : undefined,
    );
  }

  /** Refuses seals that the archive has already passed, or that belong to another epoch or history. */
  refuseSeals(end: LogPosition | null, epoch: RoleEpoch): readonly Answer[] {
    return this.#settle(waiter => {
      if (waiter.kind !== 'seal') return undefined;
      const { record } = waiter;
      const isBehind = end !== null && end.lsn >= record.lsn && !samePosition(end, record);
      return isBehind || record.epoch !== epoch ? { kind: 'diverged', lsn: end?.lsn ?? lsn(0) } : undefined;
    });
  }

  /** Returns the seal whose end is archived, if a caller is waiting for one. */
  sealAt(archived: number): SealRecord | null {
    for (const waiter of this.#waiting)
      if (waiter.kind === 'seal' && waiter.record.lsn === archived) return waiter.record;
    return null;
  }

  /** Completes the requests that are waiting for this seal or for log below it. */
  sealed(by: SealRecord): readonly Answer[] {
    return this.#settle(waiter => {
      const has =
        waiter.kind === 'seal'
          ? waiter.record.switchoverId === by.switchoverId && samePosition(waiter.record, by)
          : waiter.to <= by.lsn;
      return has ? { kind: 'ok' } : { kind: 'sealed', by };
    });
  }

  refuseAll(outcome: Outcome): readonly Answer[] {
    return this.#settle(() => outcome);
  }

  #settle(outcomeOf: (waiter: Waiter) => Outcome | undefined): readonly Answer[] {
    const answers: Answer[] = [];
    const left: Waiter[] = [];
    for (const waiter of this.#waiting) {
      const outcome = outcomeOf(waiter);
      if (outcome === undefined) left.push(waiter);
      else answers.push({ token: waiter.token, outcome });
    }
    this.#waiting = left;
    return answers;
  }
}
