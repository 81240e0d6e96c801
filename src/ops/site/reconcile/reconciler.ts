/**
 * Drives `reconcile-core.ts` on the root service's leader: polls the paired sites for changes, plans if
 * either site has any, and runs the tasks. The polls must go on at rest, because the other site takes them
 * for signs of life (W13). While either site recovers, planning waits unless a command needs it.
 */
import type { ServerOperations } from '../../../api/operations.ts';
import { unlistedProblem } from '../../../api/status/problem.ts';
import { type UnreadyTenant, unwritableArchives } from '../../../api/status/readiness.ts';
import type { SiteFinding } from '../../../api/site/site-types.ts';
import { isObError, isSurvivable, unlessFailed } from '../../../base/errors.ts';
import { wallMicros } from '../../../base/scalars.ts';
import { isSilence } from '../../../base/silence.ts';
import { type Timer, within } from '../../../platform/clock.ts';
import type { ServicePorts } from '../../../platform/service-ports.ts';
import type { Destinations } from '../../catalogue/destinations.ts';
import { reconcileMs, reconcileMsPerTenant, reconcileRefreshMs, settleMs, statusRoundMs } from '../limits.ts';
import type { OwnTenants } from './own-tenants.ts';
import type { PolledSite, PollNeed } from './pairing-polls.ts';
import {
  FindingAges,
  findingOf,
  hasBackup,
  hasDestination,
  type Handovers,
  type Observation,
  planOf,
  type Task,
  unreadyOf,
} from './reconcile-core.ts';
import type { Pairing, SiteStore } from '../site-store.ts';
import { archivePairings } from '../archives/standby-report-core.ts';
import { TaskQueue } from './task-queue.ts';
import { type Uncopied, uncopiedOf } from './uncopied.ts';

export interface ReconcilerOptions extends ServicePorts {
  /** When this server started. A later election of the root service is no start. */
  readonly startedAt: number;
  readonly store: SiteStore;
  readonly operations: ServerOperations;
  readonly own: OwnTenants;
  /** Reads this site's tenants without waiting for a read in progress. */
  readonly local: () => Promise<Observation['local']>;
  readonly poll: (pairing: Pairing, need: PollNeed) => Promise<PolledSite>;
  readonly isRecovering: () => boolean;
  /** Whether `onObserved` has something to try again. */
  readonly hasWork: () => boolean;
  readonly handovers: () => Handovers;
  readonly catalogue: {
    readonly revision: string;
    readonly destinations: Pick<Destinations, 'hasOwn' | 'next'>;
  };
  /** A takeover applies its tenants' settings last, so their archives wait for its end. */
  readonly isRestoring?: () => boolean;
  readonly onObserved?: (observation: Observation) => Promise<void>;
}

const ifMoved =
  'If both sites have new addresses, pair them again: obstandby standby follow --from HOST:PORT --credential-file FILE';

export class Reconciler {
  unready: readonly UnreadyTenant[] = [];
  /** The archives to which primaries of this site cannot write. */
  unwritable: ReadonlySet<string> = new Set();
  /** By pairing, as of the last comparison in which that site responded. */
  readonly uncopied = new Map<string, Uncopied>();
  /** On the monotonic clock. A new site has no witness to wait for, so its start does not count. */
  readonly startedAt: number;
  /** When a paired site that was silent last responded again. */
  returnedAt = Number.NEGATIVE_INFINITY;
  readonly #options: ReconcilerOptions;
  readonly #queue: TaskQueue;
  readonly #ages = new FindingAges();
  /** What the last plan was made from. */
  #planned: {
    readonly inputs: readonly unknown[];
    readonly ownRevision: number;
    readonly at: number;
  } | null = null;
  /** Until then, every poll plans. */
  #restsFrom = 0;
  /** The last plan had nothing to do and nothing to report. */
  #isSettled = false;
  #findings: readonly SiteFinding[] = [];
  /** Null while a poll runs. */
  #timer: Timer | null = null;
  /** Set while the polls make no plan. It resolves with the next one. */
  #skipped: PromiseWithResolvers<void> | null = null;
  /** Counts changes of the settings. An observation that began before one is discarded. */
  #revision = 0;
  /** The findings were asked for, or the settings have changed, since the last comparison began. */
  #isWanted = false;
  #isStopped = false;

  constructor(options: ReconcilerOptions) {
    this.#options = options;
    this.startedAt = this.#hasSettings ? options.startedAt : Number.NEGATIVE_INFINITY;
    this.#queue = new TaskQueue(options, task => this.#run(task));
  }

  get pending(): readonly string[] {
    return this.#queue.pending;
  }

  get findings(): readonly SiteFinding[] {
    return [...this.#findings, ...this.#queue.findings];
  }

  /** Starts over with the stored settings. A site without any runs no timer. */
  restart(): void {
    // Only the first call is not for a change of the settings.
    this.#isWanted = this.#revision > 0;
    this.#revision += 1;
    this.#findings = [];
    this.unready = [];
    for (const site of this.uncopied.keys())
      if (!this.#options.store.state.pairings.some(each => each.site === site)) this.uncopied.delete(site);
    this.#queue.plan([]);
    this.#planned = null;
    this.#isSettled = false;
    this.#endSkipping();
    this.#schedule(0);
  }

  /** Plans again, from a fresh status of all tenants, before the findings are read. It waits only briefly. */
  async refresh(): Promise<void> {
    this.#isWanted = true;
    if (this.#skipped === null) return;
    if (this.#timer !== null) this.#schedule(0);
    await within(this.#options.clock, reconcileRefreshMs, this.#skipped.promise);
  }

  /** Continues the archives after a failover. A comparison would first wait for the lost site. */
  async archivePromoted(): Promise<void> {
    const { store, catalogue, handovers } = this.#options;
    const local = await unlessFailed(this.#options.local());
    if (local === undefined || this.#isStopped) return;
    const hasOwnArchive = (incarnation: string): boolean => catalogue.destinations.hasOwn(incarnation);
    const alone = { state: store.state, local, remote: new Map(), handovers: handovers(), hasOwnArchive };
    this.#queue.plan(planOf(alone).tasks.filter(({ kind }) => kind === 'archive'));
  }

  stop(): void {
    this.#isStopped = true;
    this.#queue.plan([]);
    this.#timer?.cancel();
  }

  #schedule(delayMs: number): void {
    const { clock, onFatal } = this.#options;
    this.#timer?.cancel();
    if (this.#isStopped || !this.#hasSettings) return;
    this.#timer = clock.after(delayMs, () => {
      this.#timer = null;
      this.#poll().catch(onFatal);
    });
  }

  get #hasSettings(): boolean {
    const { pairings, defaultArchive } = this.#options.store.state;
    return pairings.length > 0 || defaultArchive !== null;
  }

  get #reachable(): Pairing[] {
    return this.#options.store.state.pairings.filter(({ from, isFollower }) => isFollower || from !== null);
  }

  async #poll(): Promise<void> {
    const { store, own, logger } = this.#options;
    const revision = this.#revision;
    const outcome = await this.#reconcile().catch((error: unknown) => {
      if (!isSurvivable(error)) throw error;
      this.#isSettled = false;
      if (!this.#isStopped)
        logger.warn({ code: error.code }, 'cannot compare this site with its paired sites');
    });
    if (revision !== this.#revision) return;
    if (outcome === 'skipped') this.#skipped ??= Promise.withResolvers();
    else this.#endSkipping();
    const isListing = archivePairings(store.state).length > 0;
    const spacingMs = own.count * reconcileMsPerTenant[isListing ? 'archive' : 'network'];
    this.#schedule(outcome === 'skipped' ? reconcileMs : Math.max(reconcileMs, spacingMs));
  }

  #endSkipping(): void {
    this.#skipped?.resolve();
    this.#skipped = null;
  }

  async #reconcile(): Promise<'skipped' | 'ended'> {
    const { store, own, catalogue, clock, isRecovering, hasWork } = this.#options;
    const [revision, isWanted] = [this.#revision, this.#isWanted];
    this.#isWanted = false;
    const isAtRest = this.#isSettled && clock.now() >= this.#restsFrom;
    // A command may have begun to wait during the poll.
    const skip = async (): Promise<'skipped' | 'ended'> =>
      this.#isWanted && revision === this.#revision ? this.#reconcile() : 'skipped';
    const need = isWanted ? 'complete' : isAtRest || isRecovering() ? 'rest' : 'recent';
    const { sites, failures } = await this.#pollSites(need);
    if (sites.values().some(each => each.isPutOff)) return skip();
    // A site that does not respond is reported even during a recovery.
    if (!isWanted && isRecovering() && failures.length === 0) return skip();
    if (revision !== this.#revision) return 'ended';
    const { pairings, defaultArchive, archiving } = store.state;
    const lists = sites.values().map(each => each.revision);
    const inputs = [pairings, defaultArchive, archiving, catalogue.revision, ...lists];
    const before = this.#planned?.inputs ?? [];
    const hasChanged = inputs.length !== before.length || inputs.some((each, at) => each !== before[at]);
    const isRetryDue = hasWork() && clock.now() >= (this.#planned?.at ?? 0) + statusRoundMs;
    const mustPlan = isWanted || !isAtRest || hasChanged || isRetryDue;
    const busy = new Set(this.#queue.pending);
    // The report in a followed archive states the lag of every standby.
    if (mustPlan || own.isStale) await own.read(isWanted || archivePairings(store.state).length > 0);
    if (revision !== this.#revision || this.#isStopped) return 'ended';
    if (!mustPlan && own.revision === this.#planned?.ownRevision) return skip();
    if (hasChanged) this.#restsFrom = clock.now() + settleMs;
    this.#planned = { inputs, ownRevision: own.revision, at: clock.now() };
    const remote = new Map(sites.entries().map(([site, { tenants }]) => [site, tenants()]));
    await this.#plan({ state: store.state, local: own.all, remote }, failures, busy);
    return 'ended';
  }

  /** `sites` has those that have responded, in the order of the pairings. */
  async #pollSites(need: PollNeed): Promise<{ sites: Map<string, PolledSite>; failures: SiteFinding[] }> {
    const failures: SiteFinding[] = [];
    const polls = this.#reachable.map(async (pairing): Promise<[string, PolledSite][]> => {
      try {
        return [[pairing.site, await this.#options.poll(pairing, need)]];
      } catch (error) {
        if (!isSurvivable(error)) throw error;
        const finding = findingOf(pairing.site, unlistedProblem, error);
        failures.push(
          isSilence(error) ? { ...finding, nextStep: `${error.hint} ${ifMoved}`, cause: 'site' } : finding,
        );
        return [];
      }
    });
    return { sites: new Map((await Promise.all(polls)).flat()), failures };
  }

  /** `busy` has the tenants that had a task before their status was read. */
  async #plan(
    observation: Observation,
    failures: readonly SiteFinding[],
    busy: ReadonlySet<string>,
  ): Promise<void> {
    const { catalogue, handovers, clock, onObserved } = this.#options;
    const { local, remote } = observation;
    const hasOwnArchive = (incarnation: string): boolean => catalogue.destinations.hasOwn(incarnation);
    const { tasks, findings } = planOf({ ...observation, handovers: handovers(), hasOwnArchive });
    // A task that ended while the tenants were read may not show in them yet.
    const stillBusy = new Set(this.#queue.pending);
    this.#queue.plan(tasks.filter(({ name }) => !busy.has(name) || stillBusy.has(name)));
    const found = [...failures, ...findings];
    if (this.#findings.some(({ cause, subject }) => cause === 'site' && remote.has(subject)))
      this.returnedAt = clock.now();
    this.#findings = this.#ages.dated(found, clock.wall());
    this.unready = unreadyOf(observation);
    this.unwritable = unwritableArchives(local);
    for (const [site, listed] of remote) this.uncopied.set(site, uncopiedOf(local, listed));
    const faults = found.length + this.unready.length + this.unwritable.size;
    this.#isSettled = tasks.length + busy.size + faults === 0;
    await onObserved?.(observation);
  }

  async #run(task: Task): Promise<void> {
    const { logger } = this.#options;
    const { name: tenant, kind } = task;
    try {
      await this.#perform(task);
      logger[kind === 'archive' ? 'debug' : 'info']({ tenant, task: kind }, 'reconciled a tenant');
    } catch (error) {
      // When this server stops leading the root service, its stores close while a task may still run. That
      // failure is not reported, because the next leader plans the task again.
      if (this.#isStopped) return;
      // The queue logs one warning for all tenants that fail for the same cause, and names none of them. This
      // line records the tenant.
      if (isSurvivable(error))
        logger.info(
          { tenant, task: kind, code: error.code },
          'failed to reconcile a tenant; it will be retried',
        );
      throw error;
    }
  }

  async #perform(task: Task): Promise<void> {
    const { operations, store } = this.#options;
    const { name } = task;
    if (task.kind !== 'archive') {
      const { kind, source } = task;
      if (kind === 'set-source') await operations.setLogRestoreSource(name, source);
      else await operations.createStandbyTenant({ name, source, ifNotExists: true }, () => {});
      return;
    }
    if (this.#options.isRestoring?.() === true) return;
    const { incarnation } = task;
    const others = (all: readonly string[]): string[] => all.filter(each => each !== incarnation);
    const { archive, logMode } = await operations.tenant(name);
    if (hasDestination(archive) && !store.state.archiving.includes(incarnation)) return;
    const setDest = async (encrypted: string | null): Promise<boolean> => {
      const next = await this.#options.catalogue.destinations.next(task, task.dest, encrypted);
      const starts = next?.isStopped === false;
      // Recorded first: after a crash, a half-configured archive would look like a stopped one.
      await store.update(({ archiving }) => ({
        archiving: [...others(archiving), ...(starts ? [incarnation] : [])],
      }));
      if (next !== null) await operations.setLogArchiveDest(name, next.text);
      return starts;
    };
    // The leader refuses a plain location if it knows of an encryption that the catalogue has missed.
    const starts =
      hasDestination(archive) ||
      (await setDest(null).catch((error: unknown) =>
        isObError(error, 'OBS_ARCHIVE_KEY_REQUIRED')
          ? setDest(String(error.details['archive']))
          : Promise.reject(error),
      ));
    if (!starts) return;
    if (logMode !== 'ARCHIVELOG') await operations.archivelog(name);
    // After a role change, the previous primary's backup is still valid.
    if (!hasBackup(await operations.tenant(name)))
      await operations.backup(name, { reuse: { since: wallMicros(0), standbySince: null } }, () => {});
    await store.update(({ archiving }) => ({ archiving: others(archiving) }));
  }
}
