/**
 * The site's pairings, invitations, default archive and unfinished role change, in the sys tenant. They are
 * encrypted, because they hold credentials. Only the root service's leader opens this store, so it can answer
 * reads from memory.
 */
import type { EnableAutoFailover } from '../../api/site/auto-failover-types.ts';
import type { InvitationInfo } from '../../api/site/invitation-types.ts';
import type { SiteRoleChange } from '../../api/site/site-types.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { archivePlace } from '../../archive/store/location.ts';
import { splitAddresses } from '../../base/address.ts';
import { ObError } from '../../base/errors.ts';
import { roleEpoch, type WallMicros } from '../../base/scalars.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import type { ProtectionPolicy } from '../../role/protection/policy.ts';
import { initialProtection, type ProtectionSetting } from '../../role/protection/record.ts';
import { decryptJson, encryptJson } from '../../rpc/encrypted-json.ts';
import type { SecretBox } from '../../rpc/secret-box.ts';
import type { Statements, SysSession } from '../../sys/sys-session.ts';
import type { Move } from '../move/move-core.ts';
import { acceptedSitesMax, formerAddressesMax, pairingsMax } from './limits.ts';

export interface Pairing {
  readonly site: string;
  /** The site credential, which both sites accept. Null for an archive-only pairing. */
  readonly secret: string | null;
  /** The other site's peer addresses. */
  readonly from: string | null;
  /** What it advertised when it was first reached at `from`. Behind a name or a tunnel, the two differ. */
  readonly advertised?: string | undefined;
  /** Addresses that it has left, newest first. Tenants may still have them stored. */
  readonly former?: readonly string[];
  readonly pattern: string;
  readonly archive: string | null;
  /** The other site's default archive, or else one that it has taken over from a third site, without keys. */
  readonly reportedArchive: string | null;
  /** False at the site that issued the credential. */
  readonly isFollower: boolean;
  /**
   * It works in both directions before any role change. Only an invitation sets this. A site
   * that follows with a credential may be a rehearsal, whose own tenants must stay out of the other site.
   */
  readonly isMutual?: boolean;
  /** That site was invited beside a pair, and is introduced to this site's partners. */
  readonly isThird?: boolean;
  /** This site is a third site, and its inviter has introduced it to that site. */
  readonly isIntroduced?: boolean;
  /** The pin that the other site last announced for its TLS key. */
  readonly pin?: string | undefined;
  /** The other site's id, once it has reported it. */
  readonly id?: string | undefined;
  /** The site made this pairing with an archive by itself, and follows only the site with this id there. */
  readonly followedSite?: string;
  /** Automatic failover is yet to be enabled: with the defaults, or as it was with the replaced site. */
  readonly awaitsEnrolment?: true | EnableAutoFailover;
  /** The ids of the lost sites whose place this one has taken. */
  readonly replaced?: readonly string[];
  readonly protection?: (ProtectionPolicy & { readonly revision: number }) | undefined;
}

/** A read-only site. It is no pairing here: this site never calls it, waits for it or learns from it. */
export interface Reader {
  readonly site: string;
  readonly secret: string;
}

/** The pairing at the site that issues the credential, until the other site has used it. */
export const issuedPairing = (site: string, secret: string): Pairing => ({
  site,
  secret,
  from: null,
  pattern: '*',
  archive: null,
  reportedArchive: null,
  isFollower: false,
});

/** The fields of a pairing whose site is now reached at `from`. */
export function movedTo(
  pairing: Pairing,
  from: string | null,
): Pick<Pairing, 'from' | 'advertised' | 'former'> {
  const { advertised, former = [] } = pairing;
  if (from === pairing.from) return { from, advertised, former };
  const current = splitAddresses(from ?? '');
  const known = new Set([pairing.from, advertised, ...former].flatMap(text => splitAddresses(text ?? '')));
  const left = [...known].filter(address => !current.includes(address));
  return { from, advertised: undefined, former: left.slice(0, formerAddressesMax) };
}

/** Replaces the pairing with the same site or credential. */
export function withPairing(pairings: readonly Pairing[], pairing: Pairing): Pairing[] {
  const others = pairings.filter(
    ({ site, secret }) => site !== pairing.site && (secret === null || secret !== pairing.secret),
  );
  if (others.length >= pairingsMax)
    throw new ObError('OBS_SITE_PAIRING_INVALID', { why: `a site can have at most ${pairingsMax} pairings` });
  const before = pairings.find(({ secret }) => secret !== null && secret === pairing.secret);
  const protection = pairings.find(each => !others.includes(each))?.protection;
  return [
    ...others,
    { ...(protection && { protection }), ...pairing, ...(before && movedTo(before, pairing.from)) },
  ];
}

/** A paired site that an invitation replaces. */
export interface LostSite {
  /** The user name of its credential. */
  readonly user: string;
  /** Its id, and those of the sites that it had replaced. */
  readonly ids: readonly string[];
  readonly enrolment?: NonNullable<Pairing['awaitsEnrolment']>;
}

export interface StoredInvitation extends Omit<InvitationInfo, 'state'> {
  /** The SCRAM verifier of the invitation's secret, salted with the id. */
  readonly storedKey: string;
  readonly serverKey: string;
  /** The hash of the claim that used the invitation. */
  readonly claim: string | null;
  readonly autoFailover?: true;
  readonly replaces?: LostSite;
}

export interface BatchJournal {
  readonly request: SiteRoleChange;
  readonly startTime: WallMicros;
  /** The tenants that are not known to be finished, as they were when the operator gave the command. */
  readonly tenants: readonly {
    readonly name: string;
    readonly incarnation: string;
    readonly epoch: number;
    /** It had no leader, so its primary may already have been in a later epoch. */
    readonly wasDormant?: boolean;
  }[];
}

/** The `restore --all` that built this site. */
export interface RestoreJournal {
  readonly place: string;
  readonly untilScn: number | null;
  /** The SCN to which each member of a group was restored, by its archived incarnation. */
  readonly cuts: Readonly<Record<string, number | undefined>>;
  readonly isTakenOver: boolean;
}

export interface SiteState {
  readonly pairings: readonly Pairing[];
  readonly readers?: readonly Reader[];
  /** See `endedKeyOf`. */
  readonly endedPairings?: readonly string[];
  readonly invitations: readonly StoredInvitation[];
  /** Token names of invited proxies. */
  readonly proxies: readonly string[];
  /** The observer that last joined by an invitation. */
  readonly observer: { readonly address: string; readonly secret: string } | null;
  /** The secrets of the TLS keys after the first, and how many of those keys have been announced. */
  readonly keySeeds: readonly string[];
  readonly rotations: number;
  readonly defaultArchive: string | null;
  /**
   * The archive that this site took over from a site that is no longer paired. It is the default while no
   * other is stored or configured.
   */
  readonly keptArchive?: string | undefined;
  /** The incarnations whose archive the reconciler has begun to set up. */
  readonly archiving: readonly string[];
  /** The places of the archives that an operator has unfollowed. */
  readonly unfollowedArchives?: readonly string[];
  /** The ids of the unpaired sites that were restored here, or whose tenants an operator has accepted. */
  readonly acceptedSites?: readonly string[];
  /** The tenants that are moving to or from another pair. */
  readonly moves?: readonly Move[];
  readonly journal: BatchJournal | null;
  readonly restore?: RestoreJournal | undefined;
}

type StoredRole = Pick<TenantInfo, 'role' | 'switchoverStatus' | 'roleEpoch'> & {
  readonly isProtected: boolean;
  readonly groupName?: string;
  /** See `awaitsHandover` in `role/deferred.ts`. */
  readonly awaitsHandover: boolean;
};

const empty: SiteState = {
  pairings: [],
  invitations: [],
  proxies: [],
  observer: null,
  keySeeds: [],
  rotations: 0,
  defaultArchive: null,
  archiving: [],
  journal: null,
};
const context = 'site state';

export const decodeSiteState = (box: SecretBox, sealed: string): SiteState => ({
  ...empty,
  ...(decryptJson(box, context, sealed) as SiteState),
});

export class SiteStore {
  readonly #session: SysSession;
  readonly #box: SecretBox;
  readonly #turns = new SerialQueue();
  readonly #configuredArchive: string | null;
  #state = empty;
  /** The journal as the encrypted row has it. If it lists no tenants, they are in `__obs_role_batch`. */
  #storedJournal: BatchJournal | null = null;

  /** `configuredArchive` is the default archive while none is stored. It is never stored itself. */
  constructor(session: SysSession, box: SecretBox, configuredArchive: string | null = null) {
    this.#configuredArchive = configuredArchive;
    this.#session = session;
    this.#box = box;
  }

  async load(): Promise<void> {
    const [row] = await this.#session.query('SELECT sealed FROM __obs_site');
    if (row === undefined) return;
    this.#state = decodeSiteState(this.#box, String(row['sealed']));
    const { journal } = this.#state;
    this.#storedJournal = journal;
    if (journal?.tenants.length !== 0) return;
    const tenants = (await this.#session.query('SELECT * FROM __obs_role_batch')).map(each => ({
      name: String(each['name']),
      incarnation: String(each['incarnation']),
      epoch: Number(each['epoch']),
      ...(Number(each['was_dormant']) === 1 && { wasDormant: true }),
    }));
    this.#state = { ...this.#state, journal: { ...journal, tenants } };
  }

  get state(): SiteState {
    const { defaultArchive, keptArchive = null, restore } = this.#state;
    // A rehearsal may run with a copy of production's configuration.
    const isRehearsed =
      restore?.isTakenOver === false && restore.place === archivePlace(this.#configuredArchive ?? '');
    return {
      ...this.#state,
      defaultArchive: defaultArchive ?? (isRehearsed ? null : this.#configuredArchive) ?? keptArchive,
    };
  }

  async acceptSites(ids: readonly string[]): Promise<void> {
    if (ids.every(id => this.#state.acceptedSites?.includes(id))) return;
    await this.update(({ acceptedSites = [] }) => ({
      acceptedSites: [...new Set([...acceptedSites, ...ids])].slice(-acceptedSitesMax),
    }));
  }

  /** Unregisters the standbys of these sites from all tenants. */
  async forgetStandbys(siteIds: readonly string[]): Promise<void> {
    await this.#session.run(
      'DELETE FROM __obs_follower WHERE site IN (SELECT value FROM json_each(?))',
      JSON.stringify(siteIds),
    );
  }

  /** By tenant id. Unlike a tenant's status, these are known while it is dormant or has no leader. */
  async roles(): Promise<ReadonlyMap<number, StoredRole>> {
    const rows = await this.#session.query(
      `SELECT tenant_id, role, switchover_status, epoch, row ->> '$.protection.mode' AS mode, row ->> '$.group.name' AS grp,
         role = 'STANDBY' AND row ->> 'handover' IS NOT NULL AND row ->> 'order' IS NULL AND step IS NULL AS asks
       FROM __obs_role`,
    );
    return new Map(
      rows.map(row => [
        Number(row['tenant_id']),
        {
          role: row['role'] as StoredRole['role'],
          switchoverStatus: row['switchover_status'] as StoredRole['switchoverStatus'],
          roleEpoch: roleEpoch(Number(row['epoch'])),
          isProtected: (row['mode'] ?? 'maximum-performance') !== 'maximum-performance',
          awaitsHandover: Number(row['asks']) === 1,
          ...(row['grp'] === null ? {} : { groupName: String(row['grp']) }),
        },
      ]),
    );
  }

  /** When a command rolled back the tenant's last role change. 0 if none did. */
  async undoneAt(tenantId: number): Promise<number> {
    const sql = "SELECT row ->> '$.lastOperation.undoneAt' AS time FROM __obs_role WHERE tenant_id = ?";
    const [row] = await this.#session.query(sql, tenantId);
    return Number(row?.['time'] ?? 0);
  }

  /** The protection settings of the primaries at rest, by tenant id. */
  async primaryProtections(): Promise<ReadonlyMap<number, ProtectionSetting>> {
    const rows = await this.#session.query(
      `SELECT tenant_id, row -> '$.protection' AS protection FROM __obs_role
       WHERE role = 'PRIMARY' AND switchover_status = 'NORMAL' AND row ->> '$.fenced' IS NULL`,
    );
    return new Map(
      rows.map(({ tenant_id: id, protection }) => [
        Number(id),
        (JSON.parse(String(protection)) as ProtectionSetting | null) ?? initialProtection,
      ]),
    );
  }

  /** Resolves when the change is committed. */
  update(change: (state: SiteState) => Partial<SiteState>): Promise<void> {
    return this.#turns.run(async () => {
      const next = { ...this.#state, ...change(this.#state) };
      const settings = (state: SiteState): string => JSON.stringify({ ...state, journal: null });
      if (next.journal !== this.#state.journal) await this.#writeWithJournal(next);
      else if (settings(next) === settings(this.#state)) return;
      else await this.#write(this.#session, { ...next, journal: this.#storedJournal });
      this.#state = next;
    });
  }

  async #writeWithJournal(state: SiteState): Promise<void> {
    const journal = state.journal && { ...state.journal, tenants: [] };
    await this.#session.transaction(async statements => {
      await statements.run('DELETE FROM __obs_role_batch');
      await statements.run(
        `INSERT INTO __obs_role_batch
         SELECT value ->> 'name', value ->> 'incarnation', value ->> 'epoch', value ->> 'wasDormant'
         FROM json_each(?)`,
        JSON.stringify(state.journal?.tenants ?? []),
      );
      await this.#write(statements, { ...state, journal });
    });
    this.#storedJournal = journal;
  }

  async #write(statements: Statements, state: SiteState): Promise<void> {
    await statements.run(
      'INSERT OR REPLACE INTO __obs_site VALUES (1, ?)',
      encryptJson(this.#box, context, state),
    );
  }

  close(): Promise<void> {
    return this.#session.close();
  }
}
