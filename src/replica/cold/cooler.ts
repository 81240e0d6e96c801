/**
 * Cools an idle tenant that this server leads. A primary checks its replicas and its standby, stores a
 * pending record, closes them all, marks its archive, and confirms the record. The standby's leader does the
 * same at its site, where the site poll confirms the record. A standby or an archive that is away is left
 * out, and the record says so.
 *
 * A request may wake the tenant at any point: its next leader removes the record, and the confirmation then
 * does nothing. Must never confirm unless the lease was held after the record was stored, and the log closed
 * at its end (Z1).
 */
import type { TenantInfo } from '../../api/tenant-types.ts';
import { ArchiveReader } from '../../archive/restore-reader.ts';
import { publicLocation } from '../../archive/store/location.ts';
import type { Ticket } from '../../archive/watermark/format.ts';
import { archiveKeyOf, coldWriterOf } from '../../archive/watermark/cold-markers.ts';
import { QuietMarkers } from '../../archive/watermark/quiet-markers.ts';
import { isSurvivable } from '../../base/errors.ts';
import type { LogPosition } from '../../base/log-access.ts';
import { type NodeId, type Scn, scn, type TenantId } from '../../base/scalars.ts';
import { samePosition } from '../../codec/clog.ts';
import type { ColdBackup, ColdDebts, ColdEntry, ColdIntent } from '../../sys/cold-record.ts';
import type { TenantHost } from '../host.ts';
import { destinationsOf } from '../sites/host-store.ts';
import { lastChangeScn } from '../leader/log-suffix.ts';
import { archiveBefore } from '../leader/next-step.ts';
import type { TenantLeader } from '../leader/tenant-leader.ts';
import { leadingState } from '../status/replica-state.ts';
import type { TenantRegistry } from '../lifecycle/tenant-registry.ts';
import type { UserTenant } from '../user-tenant.ts';
import { hasOldBlocks } from '../storage/cold-log.ts';
import { debtsOf, oldPrimaryOf } from './debts.ts';
import { whyWarm } from './eligibility.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import { changeSearchBytes } from './limits.ts';
import { type ColdSnapshot, isHeard, storedInfo } from './report.ts';
import type { ColdView } from './view.ts';
import { type CoolingPolicy, hasWarmSet, stillAfterMs } from './warm-set.ts';

/** A leader's request to another replica. Without `close` it only asks whether that is idle and caught up. */
export interface ReplicaRequest {
  readonly id: TenantId;
  readonly end: LogPosition;
  readonly proposalId: number;
  readonly close?: { readonly entry: ColdEntry; readonly info: TenantInfo };
}

/** A primary's request to its standby. Without a token it only asks whether that could cool. */
export interface StandbyRequest {
  readonly name: string;
  readonly incarnation: string;
  readonly epoch: number;
  readonly end: LogPosition;
  readonly token: string | null;
  readonly archived?: ColdBackup | undefined;
  readonly owes?: Pick<ColdDebts, 'archive'> | undefined;
}

export interface CoolerOptions {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly view: ColdView;
  readonly policy: CoolingPolicy;
  /** The tenant's voters, or null if its placement keeps it warm. */
  readonly votersOf: (id: TenantId) => readonly NodeId[] | null;
  readonly propose: (intent: ColdIntent) => Promise<ColdEntry | null>;
  readonly settle: (entry: ColdEntry, outcome: 'confirm' | 'release') => Promise<unknown>;
  readonly askReplica: (node: NodeId, request: ReplicaRequest) => Promise<unknown>;
  readonly askStandby: (site: string, request: StandbyRequest) => Promise<unknown>;
  /** Called when a replica has become cold. */
  readonly onCold: (id: TenantId) => void;
}

/** One attempt, within one term. */
interface Attempt {
  readonly tenant: UserTenant;
  readonly leader: TenantLeader;
  readonly request: ReplicaRequest;
  readonly registered: readonly string[];
  readonly peer: string | null;
  readonly owes: ColdDebts | undefined;
  readonly changeScn: Scn;
}

function backupOf({ archive }: TenantLeader): ColdBackup | undefined {
  if (archive.dest?.enabled !== true) return undefined;
  return {
    location: publicLocation(archive.dest.location),
    lastBackupTime: archive.backupTime ?? null,
    restorableFromScn: archive.status()?.restorableFromScn ?? null,
    purgeableFromScn: archive.status()?.purgeableFromScn,
  };
}

export class Cooler {
  readonly #options: CoolerOptions;
  readonly #failures: FailureLog;
  readonly #cooling = new Set<UserTenant>();

  constructor(options: CoolerOptions) {
    this.#options = options;
    this.#failures = new FailureLog(options.host, 'cold tenants');
  }

  /** Returns whether the primary that this server leads has become cold. */
  async cool(tenant: UserTenant): Promise<boolean> {
    if (this.#cooling.has(tenant)) return false;
    this.#cooling.add(tenant);
    try {
      return (await this.#attempt(tenant, 'cool a tenant', this.#coolPrimary(tenant))) === true;
    } finally {
      this.#cooling.delete(tenant);
    }
  }

  /** Cools an idle primary whose standby at `peer` is about to take over. Throws OBS_TENANT_NOT_LEADER. */
  async coolForHandover(peer: string, name: string): Promise<boolean> {
    const { host, registry, policy } = this.#options;
    const tenant = registry.find(name);
    if (tenant === undefined || !hasWarmSet(policy) || !tenant.lead().serves) return false;
    const isFollowed = host.followers(tenant.record.incarnation).some(({ site }) => site === peer);
    return isFollowed && tenant.idleMs >= stillAfterMs(policy) && this.cool(tenant);
  }

  async serveReplica(request: ReplicaRequest): Promise<boolean> {
    const tenant = this.#options.registry.replica(request.id)?.userTenant;
    if (tenant === undefined || tenant.replica.leads || !this.#isStill(tenant, request)) return false;
    return request.close === undefined || this.#close(tenant, request.close, Promise.resolve());
  }

  /** Returns the number of its record if it has become cold. Throws OBS_TENANT_NOT_LEADER. */
  async serveStandby(
    peer: string,
    { name, incarnation, epoch, end, token, archived, owes }: StandbyRequest,
  ): Promise<boolean | number> {
    const tenant = this.#options.registry.find(name);
    if (tenant?.record.incarnation !== incarnation) return false;
    const { row } = tenant.role.view();
    if (row.role !== 'STANDBY' || row.epoch !== epoch) return false;
    if (tenant.pull.session.connection?.peer.site !== peer) return false;
    const attempt = await this.#prepare(tenant, end, peer, owes);
    if (attempt === null || token === null) return attempt !== null;
    let number = 0;
    const isCold = await this.#cool(
      attempt,
      { token, archived, archive: null, standbyArchive: archived && archiveKeyOf(archived.location) },
      {
        before: async () => true,
        after: async entry => {
          number = entry.number;
          return true;
        },
      },
    );
    return isCold && number;
  }

  async #coolPrimary(tenant: UserTenant): Promise<boolean> {
    const { host, askStandby, settle } = this.#options;
    const { name, incarnation } = tenant.record;
    if (tenant.archive.holdsLogBack) await tenant.archive.flushHeldLog();
    const [standby] = host.followers(incarnation);
    const { end } = tenant.log.state();
    const peer = standby?.site ?? (await this.#absentPeerOf(tenant));
    const owes = this.#debtsOf(tenant.lead(), peer);
    const attempt = await this.#prepare(tenant, end, peer, owes);
    if (attempt?.leader.serves !== true) return false;
    const { epoch } = attempt.leader.role.view().row;
    const archived = owes?.archive ? undefined : backupOf(attempt.leader);
    let standbyTicket: Ticket | undefined;
    const coolStandby = async (token: string | null): Promise<boolean> => {
      if (peer === null || owes?.standby) return true;
      if (standby === undefined) return false;
      if (standby.localTenant !== name) {
        tenant.staysWarm = 'its standby has another name';
        return false;
      }
      const reply = await this.#attempt(
        tenant,
        'ask a standby to cool',
        askStandby(standby.site, { name, incarnation, epoch, end, token, archived, owes }),
      );
      if (reply === false)
        tenant.staysWarm =
          'its standby is in use or cannot cool; if this lasts, see obstandby status at that site';
      if (typeof reply !== 'number') return reply === true;
      standbyTicket = archived && {
        writer: coldWriterOf(standby.site, archiveKeyOf(archived.location)),
        number: reply,
      };
      return true;
    };
    if (!(await coolStandby(null))) return false;
    const { dest } = attempt.leader.archive;
    const location = dest?.enabled === true ? dest.location : null;
    const token = host.random.uuid();
    return this.#cool(
      attempt,
      { token, archived, archive: location && archiveKeyOf(location) },
      {
        // The standby closes first, or its next login would wake this site again.
        before: () => coolStandby(token),
        after: async entry => {
          const isMarked = location !== null && !owes?.archive;
          if (isMarked && !(await this.#markArchive(tenant, entry, location, standbyTicket))) return false;
          await settle(entry, 'confirm');
          return true;
        },
      },
    );
  }

  /** The site that has a copy of the tenant, although it has not connected in this term. */
  async #absentPeerOf(tenant: UserTenant): Promise<string | null> {
    const [registered] = await this.#options.host.store.followers(tenant.record.id);
    return registered?.site ?? oldPrimaryOf(tenant.role.view().row) ?? null;
  }

  #debtsOf(
    { role, pull, archive: { dest, fault } }: TenantLeader,
    peer: string | null,
  ): ColdDebts | undefined {
    const { host, view } = this.#options;
    const { head } = view;
    if (head === null) return undefined;
    const { row } = role.view();
    const archive =
      dest?.enabled === true
        ? {
            key: archiveKeyOf(dest.location),
            isUnavailable: fault === 'unavailable',
            isShared: archiveBefore(row, pull.archive) === publicLocation(dest.location),
          }
        : null;
    return debtsOf({ row, peer, archive }, head, host.clock.wall());
  }

  /** Null unless the tenant may cool, and all its replicas at this site are idle at `end`. */
  async #prepare(
    tenant: UserTenant,
    end: LogPosition,
    peer: string | null,
    owes: ColdDebts | undefined,
  ): Promise<Attempt | null> {
    const { id } = tenant.record;
    const request = { id, end, proposalId: tenant.log.state().proposalId };
    const draft = { tenant, leader: tenant.lead(), request, peer, owes, registered: [], changeScn: end.scn };
    if (this.#judge(draft) === null) return null;
    await tenant.replica.recycler.run();
    const blockBytes = this.#options.registry.replica(id)?.file.blockBytes ?? 1;
    // A server whose disk runs low can take such blocks only from an open log.
    if (owes !== undefined && hasOldBlocks(tenant.log.state(), blockBytes)) {
      tenant.staysWarm = 'it keeps whole log blocks for a standby or an archive that is away';
      return null;
    }
    const registered = (await this.#options.host.store.followers(id)).map(({ site }) => site);
    const attempt = { ...draft, registered, changeScn: await lastChangeScn(tenant.log, changeSearchBytes) };
    return this.#judge(attempt) !== null && (await this.#askReplicas(tenant, request)) ? attempt : null;
  }

  /** The leader's status, or null if the tenant stays warm. */
  #judge(attempt: Attempt): TenantInfo | null {
    const { tenant, leader, registered, peer, owes, changeScn } = attempt;
    tenant.staysWarm = this.#obstacleTo(attempt);
    if (tenant.staysWarm !== null) return null;
    const state = leadingState(this.#options.host, tenant, leader);
    tenant.staysWarm = whyWarm({ view: leader.role.view(), state, registered, peer, owes });
    if (tenant.staysWarm !== null) return null;
    return {
      ...storedInfo(state),
      changeScn,
      ...(!tenant.engine.state().mayHaveFamilies && { lacksFamilies: true }),
    };
  }

  /** The reasons to stay warm that the tenant's status does not show. */
  #obstacleTo(attempt: Attempt): string | null {
    const { host, view, votersOf, policy } = this.#options;
    const [{ tenant, peer, owes }, { head }] = [attempt, view];
    if (policy.coolAfterMs === 0)
      return 'its primary could become cold, but tenant.coolAfterMs is 0 at this site';
    if (head === null) return 'the root service does not respond';
    if (host.readers(tenant.record.incarnation).some(({ connected }) => connected))
      return 'a read-only site follows it';
    if (peer !== null && !owes?.standby && !isHeard(head, peer, host.clock.wall()))
      return 'the site of its other copy is not paired, or does not respond';
    const { members, learners, degraded, arbiter } = tenant.log.state().config;
    if (learners.length + degraded.length > 0 || arbiter !== null)
      return 'it has an arbiter, or a read-only or columnstore replica';
    if (votersOf(tenant.record.id)?.toSorted().join() !== members.toSorted().join())
      return 'its replicas are being moved';
    return this.#isUndisturbed(attempt)
      ? null
      : 'its database has not closed (tenant.closeAfterMs), or is at work';
  }

  /** A failure only keeps the tenant warm. */
  #attempt<Value>(tenant: UserTenant, what: string, work: Promise<Value>): Promise<Value | undefined> {
    return work.catch((error: unknown) => {
      if (!isSurvivable(error)) throw error;
      this.#failures.note(what, error);
      tenant.staysWarm = `the server failed to ${what} (${error.code}); see its log`;
      return undefined;
    });
  }

  #isUndisturbed({ tenant, leader, request }: Attempt): boolean {
    return tenant.leadership === leader && tenant.log.holdsLease() && this.#isStill(tenant, request);
  }

  /** A suspended database has had its checkpoint and its page check. */
  #isStill({ replica, log, idleMs }: UserTenant, { end, proposalId }: ReplicaRequest): boolean {
    const stillMs = stillAfterMs(this.#options.policy);
    if (stillMs === 0 || idleMs < stillMs || !replica.hasEngine || replica.problem !== null) return false;
    const [state, { isSuspended, appliedLsn }] = [log.state(), replica.engine.state()];
    const isCaughtUp = samePosition(state.end, end) && state.maxLsn === end.lsn;
    const isApplied = replica.engine.leads || appliedLsn === end.lsn;
    return isCaughtUp && isApplied && isSuspended && state.proposalId === proposalId && !state.isImpaired;
  }

  /** `before` runs while the tenant still serves, and `after` once its replicas have closed. */
  async #cool(
    attempt: Attempt,
    intent: Pick<ColdIntent, 'token' | 'archive' | 'standbyArchive' | 'archived'>,
    { before, after }: Record<'before' | 'after', (entry: ColdEntry) => Promise<boolean>>,
  ): Promise<boolean> {
    const { host, registry, propose, settle } = this.#options;
    const { tenant, leader, request, peer, owes } = attempt;
    const { id, end } = request;
    const info = this.#judge(attempt);
    if (info === null) return false;
    const entry = await propose({
      ...intent,
      id,
      end,
      peer,
      owes,
      revision: leader.role.view().row.revision,
    });
    if (entry === null) {
      tenant.staysWarm = 'the root service has declined to record it as cold';
      return false;
    }
    tenant.noteCooling();
    host.reached(`cold:proposed ${tenant.record.name}`);
    const isReady = (await before(entry)) && this.#isUndisturbed(attempt);
    if (!isReady || leader.role.view().writesRefused !== null) {
      await settle(entry, 'release');
      return false;
    }
    const close = { entry, info };
    // The followers close first, or they would elect another leader.
    const others = this.#askReplicas(tenant, { ...request, close });
    const closing = this.#close(tenant, close, others);
    host.reached(`cold:closing ${tenant.record.name}`);
    const isClosed = (await this.#attempt(tenant, 'close a replica', closing)) === true && (await others);
    host.reached(`cold:closed ${tenant.record.name}`);
    const isCold =
      isClosed &&
      tenant.log.state().maxLsn === end.lsn &&
      (await this.#attempt(tenant, 'mark a tenant as cold', after(entry))) === true;
    if (isCold) host.logger.info({ tenant: tenant.record.name }, 'tenant became cold');
    else registry.want(id, 'owed');
    return isCold;
  }

  async #askReplicas(tenant: UserTenant, request: ReplicaRequest): Promise<boolean> {
    const asks = tenant.replica.otherMembers.map(node =>
      this.#attempt(tenant, 'ask another replica to cool', this.#options.askReplica(node, request)),
    );
    if ((await Promise.all(asks)).every(reply => reply === true)) return true;
    tenant.staysWarm ??= 'another replica is in use or behind, or its server has another tenant.coolAfterMs';
    return false;
  }

  async #close(
    { log }: UserTenant,
    { entry, info }: NonNullable<ReplicaRequest['close']>,
    after: Promise<unknown>,
  ): Promise<boolean> {
    const { registry, view, onCold } = this.#options;
    const state: ColdSnapshot['log'] = { ...log.state(), role: 'follower', leader: null, isActive: false };
    const snapshot = JSON.stringify({ info, log: state } satisfies ColdSnapshot);
    view.learn(entry);
    await registry.cool(entry.id, { number: entry.number, proposalId: state.proposalId, snapshot }, after);
    onCold(entry.id);
    return true;
  }

  /** Hands the archive's idle period to the root service. A claim sees this marker or is seen here (H7). */
  async #markArchive(
    { log, record }: UserTenant,
    entry: ColdEntry,
    location: string,
    standbyTicket: Ticket | undefined,
  ): Promise<boolean> {
    const { host } = this.#options;
    const { epoch, end, number } = entry;
    const { incarnation } = record;
    const { store, release } = await destinationsOf(host).acquire(location, 'write');
    try {
      const ticket = { writer: coldWriterOf(host.siteId, archiveKeyOf(location)), number };
      // The archiver's last marker may still be on its way, and deletes those that sort before it.
      await new QuietMarkers(store, incarnation).write({
        epoch,
        end,
        scn: scn(log.closedScn() + 1),
        ticket,
        standbyTicket,
      });
      const head = await new ArchiveReader({ store, clock: host.clock, identity: { incarnation } }).head();
      // The archive may have been replaced by an older one since the archiver last looked.
      return head.epoch === epoch && (head.end?.lsn ?? 0) >= end.lsn;
    } finally {
      release();
    }
  }
}
