/**
 * Drives `reconcile-core.ts` on the root service's leader: polls both sites and runs the tasks. At rest, most
 * polls ask only for a revision. They must go on, because the other site takes them for signs of life (W13).
 * While either site recovers, a comparison waits unless a command needs it: it lists every tenant twice.
 */
import type { ServerOperations } from '../../api/operations.ts';
import { unlistedProblem } from '../../api/status/problem.ts';
import { type UnreadyTenant, unwritableArchives } from '../../api/status/readiness.ts';
import type { SiteFinding } from '../../api/site/site-types.ts';
import { isObError, isSurvivable, unlessFailed } from '../../base/errors.ts';
import { wallMicros } from '../../base/scalars.ts';
import { isSilence } from '../../base/silence.ts';
import { type Timer, within } from '../../platform/clock.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import type { Destinations } from '../catalogue/destinations.ts';
import { reconcileRefreshMs } from './limits.ts';
import {
  ComparisonPace,
  ComparisonRest,
  FindingAges,
  findingOf,
  hasBackup,
  hasDestination,
  type Handovers,
  type Observation,
  planOf,
  type RemoteTenant,
  type Task,
  unreadyOf,
} from './reconcile-core.ts';
import type { Pairing, SiteStore } from './site-store.ts';
import { TaskQueue } from './task-queue.ts';
import { type Uncopied, uncopiedOf } from './uncopied.ts';

export interface SiteListing {
  readonly tenants: readonly RemoteTenant[];
  /** It changes with the site's tenants. An archive has none. */
  readonly revision?: string | undefined;
  /** The site is recovering, and has left out its tenants. */
  readonly isPutOff?: boolean | undefined;
}

/** `unless recovering` lets the other site put the listing off. */
export type ListedTenants = 'none' | 'all' | 'unless recovering';

export interface ReconcilerOptions extends ServicePorts {
  /** When this server started. A later election of the root service is no start. */
  readonly startedAt: number;
  readonly store: SiteStore;
  readonly operations: ServerOperations;
  readonly local: () => Promise<Observation['local']>;
  readonly list: (pairing: Pairing, tenants: ListedTenants) => Promise<SiteListing>;
  readonly isRecovering: () => boolean;
  /** The revision of this site's tenants. */
  readonly ownRevision: () => string;
  /** The number of the catalogue's last change. */
  readonly changes: () => number;
  readonly handovers: () => Handovers;
  readonly catalogue: { readonly destinations: Pick<Destinations, 'hasOwn' | 'next'> };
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
  #pace = new ComparisonPace();
  #rest = new ComparisonRest();
  #findings: readonly SiteFinding[] = [];
  /** Null while a poll runs. */
  #timer: Timer | null = null;
  /** Set while comparisons are skipped. It resolves with the next one. */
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
    this.#pace = new ComparisonPace();
    this.#rest = new ComparisonRest();
    this.#endSkipping();
    this.#schedule(0);
  }

  /** Makes up for skipped comparisons before the findings are read, unless that takes long. */
  async refresh(): Promise<void> {
    this.#rest.interrupt();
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

  /** False if a site does not respond. The comparison that follows reports why. */
  async #maySkip(): Promise<boolean> {
    const { list, ownRevision, isRecovering, clock } = this.#options;
    const askedAt = clock.now();
    const isPutOff = (): boolean => !this.#isWanted && isRecovering();
    if (!this.#rest.lasts(askedAt) && !isPutOff()) return false;
    try {
      const listings = await Promise.all(this.#reachable.map(pairing => list(pairing, 'none')));
      const isUnchanged = this.#rest.isUnchanged(jointRevision(ownRevision(), listings));
      // A refresh may have ended the rest meanwhile.
      return isPutOff() || (isUnchanged && this.#rest.lasts(askedAt));
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      return false;
    }
  }

  async #poll(): Promise<void> {
    const { clock } = this.#options;
    const revision = this.#revision;
    if (this.#pace.isDue(this.#options.changes(), clock.now())) {
      const maySkip = await this.#maySkip();
      if (revision !== this.#revision) return;
      if (maySkip || (await this.#reconcile()) === 'put off') this.#skipped ??= Promise.withResolvers();
      else this.#endSkipping();
    }
    if (revision === this.#revision) this.#schedule(this.#pace.pollMs);
  }

  #endSkipping(): void {
    this.#skipped?.resolve();
    this.#skipped = null;
  }

  async #reconcile(): Promise<'put off' | 'ended'> {
    const { store, list, clock, logger } = this.#options;
    const wanted = this.#isWanted ? 'all' : 'unless recovering';
    this.#isWanted = false;
    const [revision, changes] = [this.#revision, this.#options.changes()];
    const ownRevision = this.#options.ownRevision();
    const remote = new Map<string, readonly RemoteTenant[]>();
    const failures: SiteFinding[] = [];
    try {
      const listings = await Promise.all(
        this.#reachable.map(async pairing => {
          try {
            const listing = await list(pairing, wanted);
            remote.set(pairing.site, listing.tenants);
            return listing;
          } catch (error) {
            if (!isSurvivable(error)) throw error;
            const finding = findingOf(pairing.site, unlistedProblem, error);
            failures.push(
              isSilence(error)
                ? { ...finding, nextStep: `${error.hint} ${ifMoved}`, cause: 'site' }
                : finding,
            );
            return null;
          }
        }),
      );
      if (listings.some(listing => listing?.isPutOff === true))
        return this.#isWanted ? await this.#reconcile() : 'put off';
      const busy = new Set(this.#queue.pending);
      const local = await this.#options.local();
      if (revision !== this.#revision || this.#isStopped) return 'ended';
      this.#pace.compared({ local, remote }, changes, clock.now());
      const handovers = this.#options.handovers();
      const hasOwnArchive = (incarnation: string): boolean =>
        this.#options.catalogue.destinations.hasOwn(incarnation);
      const { tasks, findings } = planOf({ state: store.state, local, remote, handovers, hasOwnArchive });
      // A task that ended while the tenants were read may not show in them yet.
      const stillBusy = new Set(this.#queue.pending);
      this.#queue.plan(tasks.filter(({ name }) => !busy.has(name) || stillBusy.has(name)));
      const found = [...failures, ...findings];
      if (this.#findings.some(({ cause, subject }) => cause === 'site' && remote.has(subject)))
        this.returnedAt = clock.now();
      this.#findings = this.#ages.dated(found, clock.wall());
      this.unready = unreadyOf({ local, remote });
      this.unwritable = unwritableArchives(local);
      for (const [site, listed] of remote) this.uncopied.set(site, uncopiedOf(local, listed));
      const faults = found.length + this.unready.length + this.unwritable.size;
      const isSettled = tasks.length + busy.size + faults === 0;
      this.#rest.compared(isSettled ? jointRevision(ownRevision, listings) : null, clock.now());
      await this.#options.onObserved?.({ state: store.state, local, remote });
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      this.#rest.interrupt();
      if (!this.#isStopped)
        logger.warn({ code: error.code }, 'cannot compare this site with its paired sites');
    }
    return 'ended';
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

function jointRevision(own: string, listings: readonly (SiteListing | null)[]): string | null {
  const revisions = listings.map(listing => listing?.revision);
  return revisions.includes(undefined) ? null : JSON.stringify([own, ...revisions]);
}
