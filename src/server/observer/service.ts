/**
 * The observer's driver: one `ObserverCore` for each enrolled pair of sites, and their changes in the
 * journal.
 *
 * Must never answer before every change of the pair is durable, including those of earlier requests: the
 * answer may reveal them.
 */
import { isDeepStrictEqual } from 'node:util';
import type { MonoMs } from '../../base/scalars.ts';
import { ArbiterJournal, type ArbiterJournalStatus } from '../../logstream/arbiter/arbiter-journal.ts';
import type { Disk } from '../../platform/disk.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import { newObserverState, ObserverCore, type ObserverState } from '../../role/observer/observer-core.ts';
import {
  type Answer,
  type Enrolment,
  otherSite,
  type Renewal,
  type Waiver,
} from '../../role/observer/protocol.ts';
import { abandonedAfterMs, liveBytesMax, pairsMax, waitingPerPairMax } from './limits.ts';

/** A request that is turned down, with its HTTP status. The site puts the message into a catalogued error. */
export class Refusal extends Error {
  readonly status: number;

  constructor(status: number, why: string) {
    super(why);
    this.status = status;
  }
}

export interface ObserverOptions extends ServicePorts {
  readonly disk: Disk;
  readonly directory: string;
}

export interface PairStatus {
  readonly id: string;
  readonly thresholdMs: number;
  readonly observeOnly: boolean;
  readonly isEnded: boolean;
  readonly waivers: number;
  readonly sites: readonly {
    readonly id: string;
    readonly name: string;
    /** The time since its lease was last granted, or since the observer started. */
    readonly silentMs: number;
    readonly isEnforced: boolean;
    readonly isRevoked: boolean;
  }[];
}

export interface ObserverStatus {
  readonly pairs: readonly PairStatus[];
  /** The count since the observer started. */
  readonly revocations: number;
  readonly journal: ArbiterJournalStatus;
}

interface Pair {
  core: ObserverCore;
  readonly waiverKeys: Set<string>;
  /** Resolves when the pair's last change is durable, and with it all earlier ones. */
  durable: Promise<void>;
  waiting: number;
  renewedAt: MonoMs;
}

// Ids are quoted, because they may contain any separator.
const pairPrefix = 'pair ';
const waiverPrefix = 'waiver ';
const pairKey = (id: string): string => pairPrefix + JSON.stringify(id);
const waiverKey = (id: string, { incarnation }: Waiver): string =>
  waiverPrefix + JSON.stringify([id, incarnation]);
const pairOfWaiver = (key: string): string => (JSON.parse(key.slice(waiverPrefix.length)) as [string])[0];

const logFields = ({ id, sites }: Enrolment): { pair: string; sites: string[] } => ({
  pair: id,
  sites: sites.map(({ name }) => name),
});

export class ObserverService {
  readonly #options: ObserverOptions;
  readonly #journal: ArbiterJournal;
  readonly #pairs = new Map<string, Pair>();
  #revocations = 0;

  private constructor(options: ObserverOptions, journal: ArbiterJournal) {
    this.#options = options;
    this.#journal = journal;
    const entries = [...journal.entries()];
    const waivers = Map.groupBy(
      entries.filter(([key]) => key.startsWith(waiverPrefix)),
      ([key]) => pairOfWaiver(key),
    );
    for (const [, value] of entries.filter(([key]) => key.startsWith(pairPrefix))) {
      const state = JSON.parse(value) as ObserverState;
      const own = state.isEnded ? [] : (waivers.get(state.enrolment.id) ?? []);
      this.#add(
        state,
        own.map(([, waiver]) => JSON.parse(waiver) as Waiver),
      );
      if (!state.isEnded) waivers.delete(state.enrolment.id);
    }
    // A crash left these behind when their pair ended or was deleted.
    for (const [key] of [...waivers.values()].flat()) journal.put(key, null, () => {});
  }

  /** Throws OBS_OBSERVER_JOURNAL_DAMAGED, OBS_OBSERVER_DISK_FAILED. */
  static async open(options: ObserverOptions): Promise<ObserverService> {
    const { disk, clock, logger, directory, onFatal } = options;
    const path = `${directory}/observer.journal`;
    const journal = await ArbiterJournal.open({
      owner: 'observer',
      disk,
      path,
      waits: { clock, logger },
      onFatal,
    });
    return new ObserverService(options, journal);
  }

  close(): Promise<void> {
    return this.#journal.close();
  }

  /** A repeat changes nothing. Throws a Refusal. */
  async register(enrolment: Enrolment): Promise<void> {
    const known = this.#pairs.get(enrolment.id);
    if (known !== undefined) {
      if (!isDeepStrictEqual(known.core.state.enrolment, enrolment))
        throw new Refusal(409, 'it has other settings under this id');
      return this.#durably(known, () => {});
    }
    if (this.#journal.status.isFull) throw new Refusal(507, 'its disk is full');
    if (this.#pairs.size >= pairsMax) this.#deleteUnused();
    const pair = this.#add(newObserverState(enrolment), []);
    await this.#durably(pair, () => this.#put(pair, pairKey(enrolment.id), pair.core.state));
    const { thresholdMs, observeOnly } = enrolment;
    this.#options.logger.info(
      { ...logFields(enrolment), thresholdMs, observeOnly },
      'registered a pair of sites',
    );
  }

  /** Throws a Refusal. */
  async renew(renewal: Renewal): Promise<Answer> {
    const pair = this.#pairs.get(renewal.enrolment);
    if (pair === undefined) return { outcome: 'unknown' };
    const { answer, before, after } = await this.#durably(pair, () => this.#renew(pair, renewal));
    this.#logChange(before, after, answer);
    return answer;
  }

  status(): ObserverStatus {
    const now = this.#options.clock.now();
    const pairs = [...this.#pairs.values()].map(({ core, waiverKeys }): PairStatus => {
      const { enrolment, enforcing, revocation, isEnded } = core.state;
      const { id, thresholdMs, observeOnly } = enrolment;
      const sites = enrolment.sites.map(site => ({
        ...site,
        silentMs: core.silentMs(site.id, now),
        isEnforced: enforcing.includes(site.id),
        isRevoked: revocation !== null && revocation.by !== site.id,
      }));
      return { id, thresholdMs, observeOnly, isEnded, waivers: waiverKeys.size, sites };
    });
    return { pairs, revocations: this.#revocations, journal: this.#journal.status };
  }

  #renew(pair: Pair, renewal: Renewal): { answer: Answer; before: ObserverState; after: ObserverState } {
    const now = this.#options.clock.now();
    const before = pair.core.state;
    const { id } = before.enrolment;
    const dropsWaivers = renewal.waivers.length > 0 && this.#journal.status.liveBytes > liveBytesMax;
    const answer = pair.core.renew(dropsWaivers ? { ...renewal, waivers: [] } : renewal, now);
    pair.renewedAt = now;
    const { state, waivers } = pair.core.takeChanges();
    // Waivers come first, so that a stored revocation has all those that preceded it.
    for (const waiver of waivers) {
      pair.waiverKeys.add(waiverKey(id, waiver));
      this.#put(pair, waiverKey(id, waiver), waiver);
    }
    if (state !== null) this.#put(pair, pairKey(id), state);
    if (state?.isEnded === true) {
      this.#deleteWaivers(pair);
      pair.core = new ObserverCore(state, [], now);
    }
    return { answer: dropsWaivers ? { ...answer, isWaived: false } : answer, before, after: pair.core.state };
  }

  /** Runs `work` at once, and resolves when all of the pair's changes up to then are durable. */
  async #durably<Result>(pair: Pair, work: () => Result): Promise<Result> {
    if (pair.waiting > 0 && this.#journal.status.isFull) throw new Refusal(507, 'its disk is full');
    if (pair.waiting >= waitingPerPairMax) throw new Refusal(503, 'its disk does not respond');
    const result = work();
    pair.waiting += 1;
    await pair.durable;
    pair.waiting -= 1;
    return result;
  }

  #put(pair: Pair, key: string, value: object | null): void {
    const text = value === null ? null : JSON.stringify(value);
    pair.durable = new Promise(resolve => this.#journal.put(key, text, resolve));
  }

  #add(state: ObserverState, waivers: readonly Waiver[]): Pair {
    const now = this.#options.clock.now();
    const { id } = state.enrolment;
    const pair = {
      core: new ObserverCore(state, waivers, now),
      waiverKeys: new Set(waivers.map(waiver => waiverKey(id, waiver))),
      durable: Promise.resolve(),
      waiting: 0,
      renewedAt: now,
    };
    this.#pairs.set(id, pair);
    return pair;
  }

  /** The pair's end or deletion must be in the journal: a live pair without its waivers is unsafe. */
  #deleteWaivers(pair: Pair): void {
    for (const key of pair.waiverKeys) this.#put(pair, key, null);
    pair.waiverKeys.clear();
  }

  #deleteUnused(): void {
    const { clock, logger } = this.#options;
    const oldestFirst = [...this.#pairs.values()].toSorted((one, other) => one.renewedAt - other.renewedAt);
    const pair =
      oldestFirst.find(({ core }) => core.state.isEnded) ??
      oldestFirst.find(({ renewedAt }) => clock.now() - renewedAt >= abandonedAfterMs);
    if (pair === undefined)
      throw new Refusal(507, `it already serves ${pairsMax} pairs of sites; start another observer`);
    const { enrolment, isEnded } = pair.core.state;
    this.#pairs.delete(enrolment.id);
    this.#put(pair, pairKey(enrolment.id), null);
    this.#deleteWaivers(pair);
    logger.info({ ...logFields(enrolment), isEnded }, 'deleted an unused pair of sites to make room');
  }

  #logChange(before: ObserverState, after: ObserverState, { other }: Answer): void {
    const { logger } = this.#options;
    const { enrolment, revocation } = after;
    const fields = (by: string): object => ({ ...logFields(enrolment), site: otherSite(enrolment, by).name });
    if (before.revocation !== null && before.revocation !== revocation)
      logger.info(fields(before.revocation.by), "the revocation of a site's lease has ended");
    if (revocation !== null && revocation !== before.revocation) {
      this.#revocations += 1;
      const evidence = { silentMs: other?.silentMs, observeOnly: enrolment.observeOnly };
      logger.warn(
        { ...fields(revocation.by), ...evidence },
        "revoked a site's lease at the request of the other site",
      );
    }
    if (after.isEnded && !before.isEnded)
      logger.info(logFields(enrolment), 'a pair of sites has disabled automatic failover');
  }
}
