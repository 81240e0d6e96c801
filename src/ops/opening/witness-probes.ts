/** Finds the witnesses of tenants' restart checks, and asks whether they respond. Wakes no tenant. */
import { EpochFence } from '../../archive/chain/epoch-fence.ts';
import { publicLocation } from '../../archive/store/location.ts';
import { pipelined } from '../../archive/store/pipeline.ts';
import { isSurvivable } from '../../base/errors.ts';
import type { TenantId } from '../../base/scalars.ts';
import { isSilence } from '../../base/silence.ts';
import type { TenantHost } from '../../replica/host.ts';
import { PeerLink } from '../../replica/leader/peer-link.ts';
import { destinationsOf } from '../../replica/sites/host-store.ts';
import { userLogStream } from '../../replica/storage/replica-log.ts';
import type { KnownFollower, StoredTenant } from '../../sys/sys-store.ts';
import { witnessesAtOnceMax, witnessMs, witnessReadsMax } from './limits.ts';

export interface Witness {
  readonly kind: 'sites' | 'archives';
  /** A site's id, or a location without keys. */
  readonly name: string;
  /** One tenant that has this witness. The probe for this tenant counts for all the others. */
  readonly tenant: TenantId;
  readonly responds: () => Promise<boolean>;
}

const timing = { requestMs: witnessMs, operationMs: witnessMs };

export class WitnessProbes {
  readonly #host: TenantHost;

  constructor(host: TenantHost) {
    this.#host = host;
  }

  /** The distinct witnesses of these tenants, or of all. */
  async find(ids?: readonly TenantId[]): Promise<Witness[]> {
    const wanted = ids && new Set(ids);
    const listed = await this.#host.store.tenants(ids && ids.length <= witnessReadsMax ? ids : undefined);
    const tenants = listed.filter(({ id, status }) => status === 'NORMAL' && (wanted?.has(id) ?? true));
    const found = new Map<string, Witness>();
    for await (const witnesses of pipelined(tenants, witnessReadsMax, each => this.#witnessesOf(each)))
      for (const witness of witnesses) found.set(witness.name, witness);
    return [...found.values()];
  }

  /** Those of the witnesses that do not respond. */
  async away(witnesses: readonly Witness[]): Promise<Witness[]> {
    const away: Witness[] = [];
    const probe = async (witness: Witness): Promise<Witness[]> =>
      (await witness.responds()) ? [] : [witness];
    for await (const silent of pipelined(witnesses, witnessesAtOnceMax, probe)) away.push(...silent);
    return away;
  }

  async #witnessesOf(tenant: StoredTenant): Promise<Witness[]> {
    const { store } = this.#host;
    const { id } = tenant;
    const [{ archiveDest }, followers] = await Promise.all([store.startState(id), store.followers(id)]);
    const sites = followers.map((follower): Witness => {
      const responds = (): Promise<boolean> => this.#siteResponds(tenant, follower);
      return { kind: 'sites', name: follower.site, tenant: id, responds };
    });
    if (archiveDest?.enabled !== true) return sites;
    const { location } = archiveDest;
    const responds = (): Promise<boolean> => this.#archiveResponds(tenant, location);
    return [...sites, { kind: 'archives', name: publicLocation(location), tenant: id, responds }];
  }

  /**
   * A site counts as responding even if it refuses the login, or its copy of the tenant has no leader. Such a
   * site is running and could be promoted, so it must not be reported as away.
   */
  async #siteResponds(
    { id, name, incarnation }: StoredTenant,
    { site, route }: KnownFollower,
  ): Promise<boolean> {
    const host = this.#host;
    const { epoch } = await host.store.role(id);
    const link = new PeerLink({ host, localTenant: name, incarnation, isUnlisted: true, mayWait: true });
    try {
      const connection = await link.connect(route, epoch, witnessMs);
      connection.close();
      return connection.peer.site === site;
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      return !isSilence(error);
    }
  }

  /**
   * Reads the head of one tenant's manifest chain, as the restart check does. If that manifest is damaged,
   * the archive has still responded, and must not be excused for all the other tenants.
   */
  async #archiveResponds({ name, incarnation }: StoredTenant, location: string): Promise<boolean> {
    const host = this.#host;
    const { siteId, clock, random } = host;
    try {
      const { store, mustBeMounted, release } = await destinationsOf(host, timing).acquire(
        location,
        'existing',
      );
      const tenant = { name, incarnation, stream: userLogStream };
      await new EpochFence({ store, mustBeMounted, tenant, siteId, clock, random }).head().finally(release);
      return true;
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      return error.code === 'OBS_ARCHIVE_CORRUPT';
    }
  }
}
