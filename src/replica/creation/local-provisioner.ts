/**
 * This server's part in creating a tenant for the root service: initialises a new tenant that is led here, or
 * creates the first replica of a tenant copied from another source.
 */
import { readFile } from 'node:fs/promises';
import type { Progress } from '../../api/tenant-types.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import { lsn, scn, type TenantId } from '../../base/scalars.ts';
import { newPrimaryRow, newStandbyRow } from '../../role/row.ts';
import type { StoredRestoreSource, StoredTenant } from '../../sys/sys-store.ts';
import { turnOnAutoVacuum } from '../../tenant/auto-vacuum.ts';
import type { TenantEngine } from '../../tenant/engine.ts';
import type { TenantHost } from '../host.ts';
import { untilReadable } from './initial-replay.ts';
import { storedSource } from '../leader/restore-source-text.ts';
import { smallUploadBytesMax } from '../limits.ts';
import type { ReplicaSpec } from '../lifecycle/local-replicas.ts';
import type { CopyRequest, FinishOrder, ProtectOrder, Provisioner, SmallUpload } from './provisioner.ts';
import { mustNotBeFull, whileSpaceLasts } from './restore-space.ts';
import type { PlanEdit } from './restored-state.ts';
import { type CopyBound, createFromArchive, createFromNetwork } from './standby-creation.ts';
import type { TenantRegistry } from '../lifecycle/tenant-registry.ts';
import { createFromUpload, geometryOf, loadPages } from '../transfer/adoption.ts';
import type { Staging } from '../transfer/staging.ts';
import { untilWritable, type UserTenant } from '../user-tenant.ts';

export interface LocalProvisionerOptions {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly staging: Staging;
  /**
   * Creates a new tenant's users and stores its default collation and dialect. Supplied by the SQL
   * front-end, which owns them.
   */
  readonly createUsers: (
    engine: TenantEngine,
    rootPassword: string,
    defaults: TenantDefaults,
  ) => Promise<void>;
  /** Gives a restored copy the newest users of its origin. */
  readonly planEdit: PlanEdit;
}

export interface TenantDefaults {
  readonly collation?: string | undefined;
  readonly dialect?: FinishOrder['dialect'];
  readonly isAdopted?: boolean;
  readonly foreignKeys?: FinishOrder['foreignKeys'];
}

/** What a copy follows, where it comes from, and how far it goes. */
interface CopyPlan {
  readonly source: StoredRestoreSource | null;
  readonly location: string | null;
  readonly bound: CopyBound;
}

export class LocalProvisioner implements Provisioner {
  readonly #options: LocalProvisionerOptions;

  constructor(options: LocalProvisionerOptions) {
    this.#options = options;
  }

  async finish(order: FinishOrder): Promise<void> {
    const { collation, dialect, database, foreignKeys } = order;
    this.#options.host.pool.budget?.admitTenant();
    await this.#initialize(
      order,
      database === undefined ? { collation, dialect } : { isAdopted: true, foreignKeys },
    );
  }

  async protect({ tenantId, setting }: ProtectOrder): Promise<void> {
    const { role } = (await this.#writable(tenantId)).lead();
    const change = { kind: 'set', setting: { ...setting, origin: 'policy' } } as const;
    await role.command({ kind: 'protection', change });
  }

  async #writable(id: TenantId): Promise<UserTenant> {
    const { host, registry } = this.#options;
    const userTenant = registry.replica(id)?.userTenant;
    if (userTenant === undefined) throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: id });
    await untilWritable(host, userTenant);
    return userTenant;
  }

  async takeSmallUpload(id: string): Promise<SmallUpload | null> {
    const { staging } = this.#options;
    if (staging.bytesOf(id) > smallUploadBytesMax) return null;
    const file = await staging.consume(id, path => readFile(path));
    return { database: file.toString('base64'), pageBytes: geometryOf(file, file.length).pageBytes };
  }

  async #initialize(
    { tenantId: id, rootPassword, autoVacuum, database }: FinishOrder,
    defaults: TenantDefaults,
  ): Promise<void> {
    const { host, createUsers } = this.#options;
    const userTenant = await this.#writable(id);
    const { proposalId } = userTenant.log.state();
    try {
      if (database !== undefined) {
        await mustNotBeFull(host, userTenant.record.name);
        await userTenant.role.inTurn(() => loadPages(userTenant, Buffer.from(database, 'base64')));
      }
      if (autoVacuum) await turnOnAutoVacuum(userTenant.engine);
      await createUsers(userTenant.engine, rootPassword, defaults);
      // After this checkpoint the files show that a log existed, so a missing log is reported, not recreated.
      await userTenant.engine.checkpoint();
    } catch (error) {
      // Each step has its own error for a lost term. All steps are idempotent, so the next leader can finish.
      const now = userTenant.log.state();
      if (!isSurvivable(error) || (now.role === 'leader' && now.proposalId === proposalId)) throw error;
      throw new ObError('OBS_ROLE_STOPPED', { tenant: userTenant.record.name }, error);
    }
  }

  /** Only this server gets the copy. Other replicas join it as learners. */
  async copy(
    record: StoredTenant,
    replicaId: number,
    request: CopyRequest,
    progress: Progress,
  ): Promise<Pick<StoredTenant, 'incarnation' | 'pageBytes'>> {
    const { host, registry, planEdit } = this.#options;
    const { settings, siteId, store } = host;
    host.pool.budget?.admitTenant();
    const spec = {
      replicaId,
      tenant: record,
      blockBytes: settings.blockBytes,
      priority: 0,
      birth: { members: [host.self], learners: [] },
    };
    if (request.kind === 'adopt') return this.#adopt(spec, record, request, progress);
    const plan = await planOf(request, host);
    let ends = { copiedEnd: lsn(0), sourceEnd: lsn(0) };
    const userTenant = await registry.adopt(spec, async dropped => {
      const service = plan.source?.service ?? null;
      const files = await whileSpaceLasts(host, record.name, dropped, signal =>
        service !== null
          ? createFromNetwork(host, record, service, { progress, signal })
          : createFromArchive(
              host,
              record,
              locationOf(plan, record.name),
              plan.bound,
              { progress, signal, ...(request.kind === 'restore' && { planEdit }) },
              record.incarnation,
            ),
      );
      ends = { copiedEnd: files.log.state().end.lsn, sourceEnd: files.sourceEnd ?? lsn(0) };
      await files.log.close();
      const { incarnation, pageBytes, epoch, openings, group } = files;
      const row = newStandbyRow({ tenant: record.name, incarnation, site: siteId }, epoch, openings);
      await store.insertRole(record.id, { ...row, ...(group && { group }) });
      await store.setRestoreSource(record.id, plan.source);
      await this.#mustBeWanted(record);
      return { incarnation, pageBytes };
    });
    const checkSpace = (): Promise<void> => mustNotBeFull(host, record.name);
    try {
      // A restored tenant must not claim the archive it came from: it stays where it was restored to.
      if (request.kind === 'restore') {
        const { role } = await userTenant.whenLed();
        await role.command({ kind: 'set-recovery-until', until: 'cancel' });
      }
      await untilReadable(host.clock, userTenant, ends, progress, checkSpace);
    } catch (error) {
      // A full disk also stops the replica from leading, which would be reported as the cause.
      await checkSpace();
      throw error;
    }
    const { incarnation, pageBytes } = userTenant.record;
    return { incarnation, pageBytes };
  }

  async #adopt(
    spec: ReplicaSpec,
    record: StoredTenant,
    { id, rootPassword, foreignKeys }: Extract<CopyRequest, { kind: 'adopt' }>,
    progress: Progress,
  ): Promise<Pick<StoredTenant, 'incarnation' | 'pageBytes'>> {
    const { host, registry, staging } = this.#options;
    const { name, incarnation, createTime } = record;
    const userTenant = await registry.adopt(spec, async dropped => {
      const pageBytes = await staging.consume(id, path =>
        whileSpaceLasts(host, name, dropped, signal =>
          createFromUpload(host, record, path, { progress, signal }),
        ),
      );
      await host.store.insertRole(
        record.id,
        newPrimaryRow({ tenant: name, incarnation, site: host.siteId }, createTime),
      );
      await this.#mustBeWanted(record);
      return { incarnation, pageBytes };
    });
    await userTenant.whenLed();
    await this.#initialize(
      { tenantId: record.id, rootPassword, autoVacuum: false },
      { isAdopted: true, foreignKeys },
    );
    return { incarnation, pageBytes: userTenant.record.pageBytes };
  }

  /**
   * Checks that the tenant was not dropped during the copy while this server was unreachable. Call after its
   * rows are written, so that a later drop finds them.
   */
  async #mustBeWanted({ id, name }: StoredTenant): Promise<void> {
    const { store } = this.#options.host;
    const known = (await store.tenants([id])).find(tenant => tenant.id === id);
    if (known?.status === 'CREATING') return;
    if (known === undefined) await store.removeTenant(id);
    throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: name });
  }
}

async function planOf(request: Exclude<CopyRequest, { kind: 'adopt' }>, host: TenantHost): Promise<CopyPlan> {
  if (request.kind === 'standby') {
    const source = await storedSource(request.source, host, null);
    if (source === null) throw new ObError('OBS_STANDBY_SOURCE_INVALID', { problems: 'it is empty' });
    return { source, location: source.location, bound: { kind: 'whole' } };
  }
  const { from, untilScn } = request;
  const bound: CopyBound = untilScn === null ? { kind: 'end' } : { kind: 'scn', scn: scn(untilScn) };
  return { source: null, location: from, bound };
}

function locationOf({ location }: CopyPlan, name: string): string {
  if (location !== null) return location;
  throw new ObError('OBS_STANDBY_SOURCE_INVALID', { problems: `no source was given to create ${name} from` });
}
