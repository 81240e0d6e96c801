/**
 * Before a cold standby becomes primary without opening, a majority of its replicas must confirm that their
 * files are as they left them (Z11). A replica whose files differ opens, which checks its log and pages.
 */
import { pipelined } from '../../archive/store/pipeline.ts';
import { isSurvivable } from '../../base/errors.ts';
import type { NodeId, TenantId } from '../../base/scalars.ts';
import { fingerprintOf } from '../../replica/cold/files.ts';
import { fileChecksAtOnceMax, fileChecksPerCallMax } from '../../replica/cold/limits.ts';
import type { TenantHost } from '../../replica/host.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import type { ColdRecord } from '../../sys/cold-record.ts';

export type ColdPeriod = Pick<ColdRecord, 'id' | 'number'>;

export interface VouchingOptions {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly votersOf: (id: TenantId) => readonly NodeId[] | null;
  /** Calls `vouch` on that server. */
  readonly ask: (node: NodeId, periods: readonly ColdPeriod[]) => Promise<readonly TenantId[]>;
}

export class Vouching {
  readonly #options: VouchingOptions;

  constructor(options: VouchingOptions) {
    this.#options = options;
  }

  /** The tenants that a majority vouches for. It waits for no server that is not needed for that. */
  async byMajority(periods: readonly ColdPeriod[]): Promise<ReadonlySet<TenantId>> {
    const { host, votersOf, ask } = this.#options;
    const voters = new Map(periods.map(({ id }) => [id, votersOf(id) ?? []]));
    const votes = new Map<TenantId, number>();
    const vouched = new Set<TenantId>();
    const complete = Promise.withResolvers<void>();
    const addVote = (id: TenantId): void => {
      const total = (votes.get(id) ?? 0) + 1;
      votes.set(id, total);
      if (total * 2 > (voters.get(id)?.length ?? 0)) vouched.add(id);
    };
    const count = async (node: NodeId): Promise<void> => {
      const hosted = periods.flatMap(({ id, number }) =>
        voters.get(id)?.includes(node) ? { id, number } : [],
      );
      try {
        while (hosted.length > 0) {
          const some = hosted.splice(0, fileChecksPerCallMax);
          for (const id of await (node === host.self ? this.vouch(some) : ask(node, some))) addVote(id);
          if (vouched.size === periods.length) complete.resolve();
        }
      } catch (error) {
        if (!isSurvivable(error)) return host.onFatal(error);
        host.logger.info({ server: node, code: error.code }, 'a server did not vouch for its cold replicas');
      }
    };
    await Promise.race([Promise.all([...new Set([...voters.values()].flat())].map(count)), complete.promise]);
    return vouched;
  }

  /** Returns those of the tenants whose replicas on this server are in that cold period, and intact. */
  async vouch(periods: readonly ColdPeriod[]): Promise<TenantId[]> {
    const { registry } = this.#options;
    const cold = periods.filter(({ id, number }) => registry.replica(id)?.cold?.number === number);
    const checks = pipelined(cold, fileChecksAtOnceMax, async ({ id }) =>
      (await this.check(id)) ? [id] : [],
    );
    const intact: TenantId[] = [];
    for await (const ids of checks) intact.push(...ids);
    return intact;
  }

  /** Whether the replica is cold and intact. Opens it if its files have changed. */
  async check(id: TenantId): Promise<boolean> {
    const { host, registry } = this.#options;
    const replica = registry.replica(id);
    if (replica?.kind !== 'cold') return false;
    const mark = replica.cold;
    const found = await fingerprintOf(host, id);
    if (replica.kind !== 'cold' || replica.cold !== mark) return false;
    if (found !== undefined && found === (mark?.fingerprint ?? found)) return true;
    const context = { tenant: replica.file.tenant.name };
    // A wake does not remove the replica's cold mark from the disk. After a server start, a tenant that was
    // warm therefore looks like a cold one with changed files. That is normal, so it is not a warning.
    if (host.cold().standing(id) === null)
      host.logger.info(context, 'a replica has changed since it was last cold; opening it');
    else host.logger.warn(context, 'the files of a cold replica have changed; opening it to check them');
    registry.want(id, 'owed');
    return false;
  }
}
