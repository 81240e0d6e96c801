/**
 * The part of `reinstate` that runs on the tenant's leader. A rewind builds a second replica under a new
 * tenant id, from the saved database and the pages that differ at the primary, or else from the primary's
 * archive. The root service then swaps the two in one transaction.
 *
 * Must never change the diverged replica: until the swap, any failure leaves the tenant as it was. The new
 * replica starts as an ordinary new standby, so a rewind cannot create a primary.
 */
import type { ReinstateOutcome, ReinstatePlan } from '../../api/site/rejoin-types.ts';
import type { Progress } from '../../api/tenant-types.ts';
import { must } from '../../base/assert.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import type { NodeId } from '../../base/scalars.ts';
import { membershipOf } from '../../role/group/membership.ts';
import { newStandbyRow, type RoleRow } from '../../role/row.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import type { TenantHost } from '../host.ts';
import { mustKeepConfirming } from '../leader/awaited-standby.ts';
import { rejoinReserveBytes } from '../limits.ts';
import { ScratchWork } from '../creation/scratch-work.ts';
import { createFromArchive, createFromNetwork } from '../creation/standby-creation.ts';
import { tenantPaths } from '../storage/tenant-paths.ts';
import type { TenantRegistry } from '../lifecycle/tenant-registry.ts';
import type { UserTenant } from '../user-tenant.ts';
import { locationOf } from './archived-primary.ts';
import { type Divergence, findDivergence, reportLoss } from './divergence.ts';
import { type SaveContext, saveDatabase, saveReport } from './saved-state.ts';

export interface ReinstateResponse {
  readonly plan: ReinstatePlan;
  readonly node: NodeId;
}

export interface RewindResponse {
  readonly outcome: ReinstateOutcome;
  /** The old role row that the rewind is based on. */
  readonly row?: RoleRow;
  readonly revision: number;
}

interface Replacement {
  readonly record: StoredTenant;
  readonly replicaId: number;
}

export class Reinstater {
  readonly scratch: ScratchWork;
  readonly #host: TenantHost;
  readonly #registry: TenantRegistry;

  constructor(host: TenantHost, registry: TenantRegistry) {
    this.#host = host;
    this.#registry = registry;
    this.scratch = new ScratchWork(host, 'scratch-reinstate');
  }

  /** Decides what the tenant needs. Unless `planOnly`, a tenant that needs no rewind starts to follow. */
  async begin(tenant: UserTenant, planOnly: boolean, sourceText: string): Promise<ReinstateResponse> {
    const { plan, source } = await findDivergence(this.#host, tenant, sourceText);
    if (plan.action === 'rewind') await this.#mustHaveSpace(tenant, plan);
    if (plan.action === 'follow' && !planOnly) {
      await mustKeepConfirming(this.#host, tenant, source);
      await tenant.pull.setSource(source);
      await tenant.pull.start();
    }
    return { plan, node: this.#host.self };
  }

  /** Saves the diverged state and creates the replacement replica. */
  async rewind(
    tenant: UserTenant,
    order: Replacement,
    sourceText: string,
    progress: Progress,
  ): Promise<RewindResponse> {
    try {
      return await this.scratch.run(async (scratch, signal) => {
        const divergence = await findDivergence(this.#host, tenant, sourceText);
        if (divergence.plan.action !== 'rewind') throw failed(order.record, 'its state changed meanwhile');
        await this.#mustHaveSpace(tenant, divergence.plan);
        const primary = must(divergence.source, 'the source of a rewind').service;
        const context = { host: this.#host, tenant, primary, scratch, signal };
        const outcome = await this.#replace(context, divergence, order, progress);
        return { outcome, row: divergence.row, revision: divergence.row.revision };
      });
    } catch (error) {
      // A disk error in a copy must not stop the server.
      throw isSurvivable(error) ? error : failed(order.record, String(error));
    }
  }

  async #replace(
    context: SaveContext,
    divergence: Divergence,
    { record, replicaId }: Replacement,
    progress: Progress,
  ): Promise<ReinstateOutcome> {
    const { host, tenant } = context;
    const { store, settings, self } = host;
    const { plan, row } = divergence;
    const source = must(divergence.source, 'the source of a rewind');
    await reportLoss(host, tenant, divergence);
    const { path, end } = await saveDatabase(context);
    progress({ step: 'save the diverged database', site: '', state: 'done', detail: path, ms: 0 });
    host.reached('reinstate:saved');

    let outcome: ReinstateOutcome | null = null;
    const birth = { members: [self], learners: [] };
    const spec = { replicaId, tenant: record, blockBytes: settings.blockBytes, priority: 0, birth };
    await this.#registry.adopt(spec, async dropped => {
      const signal = AbortSignal.any([dropped, context.signal]);
      const base = { path, incarnation: record.incarnation };
      const course = { progress, signal };
      const files = await (source.service === null
        ? createFromArchive(
            host,
            record,
            locationOf(must(source.location, 'the archive of a rewind'), record.incarnation),
            { kind: 'whole', reachesEnd: true },
            course,
          )
        : createFromNetwork(host, record, source.service, course, base));
      try {
        const copy = { paths: tenantPaths(host.dataDirectory, record.id), log: files.log };
        const saved = await saveReport({ ...context, signal }, path, divergence, copy);
        outcome = { ...plan, saved, transferredBytes: files.transferredBytes };
      } finally {
        await files.log.close();
      }
      if (files.epoch < row.epoch || tenant.log.state().end.lsn !== end.lsn)
        throw failed(record, 'its log or its primary changed meanwhile');
      const identity = { tenant: record.name, incarnation: record.incarnation, site: host.siteId };
      // An archive does not report the tenant's group.
      const kept = row.group && membershipOf(row.group, files.log.state().end.scn, host.clock.wall());
      const group = source.service === null ? kept : files.group;
      await store.insertRole(record.id, {
        ...newStandbyRow(identity, files.epoch, files.openings),
        ...(group && { group }),
        // Promises that this site has made to others outlast its log.
        ceded: row.ceded,
        cancelled: row.cancelled,
      });
      await store.setRestoreSource(record.id, source);
      await store.setArchiveDest(record.id, tenant.archive.dest);
      for (const follower of await store.followers(tenant.record.id))
        await store.rememberFollower(record.id, follower);
      host.reached('reinstate:copied');
      return record;
    });
    return must<ReinstateOutcome>(outcome, 'the outcome of a finished copy');
  }

  /** For the saved database, the new replica, and the state that the report compares with. */
  async #mustHaveSpace({ record }: UserTenant, { databaseBytes }: ReinstatePlan): Promise<void> {
    const neededBytes = 3 * databaseBytes + rejoinReserveBytes;
    const freeBytes = await this.#host.disk.freeBytes(this.#host.dataDirectory);
    if (freeBytes < neededBytes)
      throw new ObError('OBS_REINSTATE_NO_SPACE', { tenant: record.name, neededBytes, freeBytes });
  }
}

const failed = ({ name }: StoredTenant, why: string): ObError =>
  new ObError('OBS_REINSTATE_FAILED', { tenant: name, why });
