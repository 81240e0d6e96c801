/** The work that the catalogue's records leave for this site. It is planned again whenever they change. */
import type { SiteFinding } from '../../api/site/site-types.ts';
import { keyOf, type TenantRecord, type TokenRecord } from '../../archive/catalogue/records.ts';
import { ObError } from '../../base/errors.ts';
import { withoutExpiry } from '../../base/token-expiry.ts';
import { BackgroundWork } from '../../platform/background-work.ts';
import { earliestWall } from '../../platform/clock.ts';
import { signUpScopeOf } from '../sign-up.ts';
import { stuckFindings } from '../stuck-findings.ts';
import type { Destinations } from './destinations.ts';
import {
  droppedRecord,
  dropTimeOf,
  type Entry,
  fateOf,
  isUnconfirmed,
  keepMsOf,
  tenantOf,
  unseenDrop,
} from './entries.ts';
import { type Erasure, isPending, removeCopy } from './erasure.ts';
import { expiryGraceMs, retryPause } from './limits.ts';
import type { Names } from './names.ts';
import type { CataloguePorts } from './ports.ts';
import { applyRevocations } from './revocations.ts';
import { applyJobs, applyToSite } from './settings.ts';
import { keptMs, windowOf } from './window-core.ts';

const choresAtOnce = 4;

export class Chores {
  readonly #ports: CataloguePorts;
  readonly #erasure: Erasure;
  readonly #names: Names;
  readonly #destinations: Destinations;
  readonly #work: BackgroundWork;
  readonly #startedAt: number;
  /** The keys of the entries that may have work, now or later. */
  #keys: readonly string[] = [];
  #revision = -1;

  constructor(ports: CataloguePorts, erasure: Erasure, names: Names, destinations: Destinations) {
    this.#ports = ports;
    this.#erasure = erasure;
    this.#names = names;
    this.#destinations = destinations;
    this.#work = new BackgroundWork(ports, {
      subject: 'catalogue',
      what: 'act on one of its records',
      pause: retryPause,
    });
    this.#startedAt = ports.clock.now();
  }

  /** How long this server has led the root service. */
  get ledMs(): number {
    return this.#ports.clock.now() - this.#startedAt;
  }

  get findings(): SiteFinding[] {
    const nameOf = (key: string): string | undefined => this.#ports.store.entry(key)?.cleanup?.names[0];
    // An operator may be waiting for data to be deleted, so that is reported at its first failure.
    const cleanups = [...this.#work.failures].flatMap(([key, { error }]) => {
      const subject = nameOf(key);
      return subject === undefined ? [] : { subject, problem: error.message, nextStep: error.hint };
    });
    return [...cleanups, ...stuckFindings(this.#work, key => nameOf(key) === undefined)];
  }

  /** How long this site's retention keeps a dropped tenant. Null if for ever, or if another site decides. */
  keepMs(record: TenantRecord): number | null {
    const { store, siteId, retentionMs } = this.#ports;
    if (store.entry(record.incarnation)?.origin !== null) return null;
    const ownMs = keepMsOf(record, store.site(siteId)?.jobs ?? [], retentionMs);
    return keptMs(windowOf(record, store.site), ownMs);
  }

  async run(): Promise<void> {
    this.#plan();
    await this.#work.runDue(this.#keys.values(), choresAtOnce, key => this.#choreOf(key));
  }

  /** Resolves when the chores that are due have been tried. */
  async settle(): Promise<void> {
    await this.run();
    await Promise.all(this.#work.running.values());
  }

  #plan(): void {
    const { store } = this.#ports;
    if (this.#revision === store.revision) return;
    this.#revision = store.revision;
    const { entries } = store;
    this.#keys = entries.flatMap(entry => {
      const [key, tenant] = [keyOf(entry.record), tenantOf(entry)];
      const mayExpire = tenant?.drop && this.keepMs(tenant) !== null;
      return entry.cleanup || mayExpire || this.#choreOf(key) !== null ? key : [];
    });
    if (entries.some(({ inherits }) => inherits)) this.#keys = [...this.#keys, 'inherit'];
  }

  #choreOf(key: string): (() => Promise<unknown>) | null {
    const { store, tokens, askLeader, clock, logger } = this.#ports;
    if (key === 'inherit') return () => this.#inherit();
    const entry = store.entry(key);
    if (entry === undefined || store.returning.has(key) || this.#erasure.commanded.has(key)) return null;
    const { record } = entry;
    const then = (work: Promise<unknown>): Promise<void> => work.then(() => store.update());
    if (record.kind === 'token') {
      if (record.isRevoked) return entry.isHeld ? () => then(tokens.revoke(record.name)) : null;
      const { name, scope, hash } = record;
      return this.#followsItsTemplate(record, entry) ? () => then(tokens.add(name, scope, hash)) : null;
    }
    const following = this.#destinations.choreOf(entry);
    if (following !== null || isUnconfirmed(entry)) return following;
    if (entry.revokes !== undefined && entry.isHeld) return () => applyRevocations(this.#ports, key);
    // A copy that was still being created when its tenant was erased can appear after the cleanup has ended.
    const isLeft = record.kind === 'erased' && store.copiesOf(key).some(({ epoch }) => epoch < record.epoch);
    if (entry.cleanup !== undefined || isLeft) return () => this.#clean(entry);
    if (record.kind !== 'tenant') return null;
    if (record.drop === null) return entry.origin === null ? this.#closeIfSuperseded(record) : null;
    for (const copy of store.copiesOf(key)) {
      const fate = fateOf(copy, record);
      if (fate === 'fence')
        return () => askLeader(copy, { kind: 'fence', epoch: record.epoch, site: record.site });
      // An operator has created any copy that has another name than its tenant, so this site leaves it alone.
      if (fate === 'keep' || copy.name !== record.name) continue;
      return async () => {
        await then(removeCopy(this.#ports, copy));
        logger.info({ tenant: copy.name }, 'removed the standby of a dropped tenant');
      };
    }
    const keepMs = store.copiesOf(key).some(({ isPrimary }) => isPrimary) ? null : this.keepMs(record);
    if (keepMs === null || this.ledMs < Math.min(keepMs, expiryGraceMs)) return null;
    if (earliestWall(clock) < dropTimeOf(record) + keepMs * 1_000) return null;
    const expired = {
      ...record,
      version: record.version + 1,
      drop: { ...record.drop, data: 'expired' as const },
    };
    const cleanup = {
      names: [record.name],
      archives: record.archives,
      awaitsSites: record.archives.length > (entry.locations ?? []).length,
    };
    return () =>
      store.amend(key, now =>
        now.record === record && !store.returning.has(key) ? { record: expired, cleanup } : {},
      );
  }

  /**
   * Whether this site should accept a sign-up token of a paired site now, because it has taken over the
   * token's template from there. Such a token opens nothing else, so it need not wait for the other tenants.
   */
  #followsItsTemplate({ name, hash }: TokenRecord, { origin }: Entry): boolean {
    const { store } = this.#ports;
    const template = signUpScopeOf(withoutExpiry(hash))?.template;
    if (template === undefined || origin === null) return false;
    const isTakenOver = store.copies.some(
      copy =>
        copy.name === template &&
        copy.isPrimary &&
        store.entry(copy.incarnation)?.previous?.origin === origin,
    );
    // A token that an operator has created here keeps its name.
    return (
      isTakenOver &&
      !store.entries.some(({ record, isHeld }) => isHeld && record.kind === 'token' && record.name === name)
    );
  }

  /**
   * Fences a tenant that has lost its name, and then records it as dropped, so that it cannot own the name
   * again. Its copy stays until an operator drops it.
   */
  #closeIfSuperseded(record: TenantRecord): (() => Promise<unknown>) | null {
    const { store, askLeader, clock, logger } = this.#ports;
    const { incarnation, name: tenant } = record;
    const successor = this.#names.successorOf(incarnation);
    if (successor === undefined) return null;
    const copies = store.copiesOf(incarnation);
    const primary = copies.find(({ isPrimary }) => isPrimary);
    if (primary !== undefined)
      return () => askLeader(primary, { kind: 'fence', epoch: primary.epoch + 1, site: successor.site });
    const epoch = Math.max(record.epoch, ...copies.map(copy => copy.epoch));
    return async () => {
      const ended = droppedRecord({ ...record, epoch }, unseenDrop, clock.wall());
      await store.amend(incarnation, now => (now.record === record ? { record: ended } : {}));
      logger.warn({ tenant, incarnation }, 'closed a tenant whose name was taken after a failover');
    };
  }

  async #clean(entry: Entry): Promise<void> {
    const pending = (await this.#erasure.clean(entry)).filter(isPending);
    const left = pending.map(({ place, detail }) => `${place}: ${detail}`).join('; ');
    const [incarnation, tenant] = [keyOf(entry.record), entry.cleanup?.names[0]];
    if (pending.length > 0) throw new ObError('OBS_SITE_REMOVAL_PENDING', { tenant, incarnation, left });
    this.#ports.logger.info({ incarnation }, 'removed the data of an erased or expired tenant');
  }

  /**
   * Takes over settings after tenants of a paired site have become primary here. Each such tenant gets the
   * schedules that it had there. If the pairing covers all tenants and none of them is still a standby here,
   * this site also takes over the other site's dropped tenants, site-wide schedules and API tokens.
   */
  async #inherit(): Promise<void> {
    const { store, site, logger } = this.#ports;
    const pending = store.entries.flatMap(({ record, inherits }) =>
      inherits ? { ...inherits, key: keyOf(record) } : [],
    );
    const notes: string[] = [];
    for (const { key, jobs, leftJobs } of pending)
      for (const copy of store.copiesOf(key))
        if (copy.isPrimary) notes.push(...(await applyJobs(this.#ports, copy, jobs, leftJobs)));
    for (const [id, origin] of new Map(pending.map(each => [each.site, each.origin]))) {
      const theirs = (): Entry[] => store.entries.filter(entry => entry.origin === origin);
      const isWhole = site().pairings.some(each => each.site === origin && each.pattern === '*');
      const isStandby = (entry: Entry): boolean =>
        tenantOf(entry)?.drop === null && store.copiesOf(keyOf(entry.record)).length > 0;
      if (!isWhole || theirs().some(isStandby)) continue;
      const tokens = theirs().flatMap(({ record }) =>
        record.kind === 'token' && !store.isProxyToken(record.name) ? record : [],
      );
      notes.push(...(await applyToSite(this.#ports, store.site(id), tokens)));
      await store.update(() =>
        theirs().flatMap(entry =>
          tenantOf(entry)?.drop && !isUnconfirmed(entry) ? { ...entry, origin: null } : [],
        ),
      );
    }
    for (const note of notes)
      logger.warn({ note }, 'a setting of the previous primary site was not taken over');
    await store.update(() =>
      pending.flatMap(({ key }) => store.entry(key) ?? []).map(entry => ({ ...entry, inherits: undefined })),
    );
  }
}
