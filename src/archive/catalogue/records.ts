/**
 * The records of a site's catalogue, and the rule that merges them. Pure.
 *
 * Merging is commutative and idempotent, so records may arrive late, twice, and from several sites. Only the
 * primary's site writes a tenant's record, and the role epoch orders the sites. No clock decides a merge.
 */
import { z } from 'zod';
import {
  type Claimant,
  namedPeriod,
  prevails,
  successionIds,
  successionParameter,
} from '../../base/succession.ts';

const text = z.string().max(2048);
const id = z.string().regex(/^[\w-]{1,128}$/);
const count = z.int().min(0);

const settings = {
  /** The jobs that an operator has scheduled or paused. */
  jobs: z.array(
    z.object({
      kind: text,
      schedule: z
        .object({ when: text, timeZone: text, jitterMs: count, keepMs: count.nullable() })
        .nullable(),
      paused: z.boolean(),
    }),
  ),
  parameters: z.record(text, text),
};

const retentionWindow = z.object({
  /** Every site keeps at least this much. Null if for ever. */
  keepMs: count.nullable(),
  /** The window by the settings of the site that wrote the record, which may be longer. */
  siteKeepMs: count.optional(),
  /** The id of an earlier primary site whose window is unknown. Until it is known, nothing is deleted. */
  awaits: text.optional(),
});

/** Values of the configuration, by key. */
export const sharedSettingsSchema = z.record(text, z.union([text, z.number(), z.boolean()]));

export const tenantRecord = z.object({
  kind: z.literal('tenant'),
  incarnation: id,
  name: id,
  /** The id of the site that wrote this record, as the primary of `epoch`. */
  site: text,
  epoch: count,
  version: count,
  /** When it had the name, in microseconds and oldest first. An undrop begins another period. */
  periods: z.array(z.object({ from: count, to: count.nullable() })).min(1),
  /** Null while the tenant lives. */
  drop: z
    .object({
      /** The archive has every acknowledged commit. */
      isArchived: z.boolean(),
      /** Paired sites remove their standbys. */
      withStandbys: z.boolean(),
      /** `kept`: retention does not apply. `expired`: retention has removed the data. */
      data: z.enum(['retained', 'kept', 'expired']),
      /** The names of the tenant tokens that were revoked since. */
      revokedTokens: z.array(id).optional(),
    })
    .nullable(),
  /**
   * The name of a site of another pair. While the tenant lives here, that site may open it at any moment.
   * With a drop, it has: the tenant lives on there, and the drop ends only its time with this pair.
   */
  movedTo: text.optional(),
  /** The id of that site. It stays after a rollback, until the epoch ends. */
  moveTarget: text.optional(),
  /** The locations that it has archived to, without credentials. The last is the latest. */
  archives: z.array(text),
  /** A stored record may lack this field and the next. */
  window: retentionWindow.optional(),
  /** The options of its archive destination that are not the defaults, as in LOG_ARCHIVE_DEST. */
  archiveOptions: text.optional(),
  /** Its stopped destination, or null for none. Absent while it archives to the last of `archives`. */
  idleDestination: text.nullable().optional(),
  /** An operator has ended its encryption. */
  isUnencrypted: z.literal(true).optional(),
  group: text.nullable(),
  /** Null if no mode was ever set. */
  protection: z
    .object({
      mode: z.enum(['maximum-performance', 'maximum-availability', 'maximum-protection', 'bounded-rpo']),
      maxLagMs: count.nullable(),
      timeoutMs: count,
      provisionalReads: z.boolean(),
      origin: z.enum(['tenant', 'policy']),
    })
    .nullable(),
  ...settings,
});

/** All that remains of an erased tenant. It replaces the tenant's records of the epochs before `epoch`. */
const erasedRecord = z.object({ kind: z.literal('erased'), incarnation: id, epoch: count });

const siteRecord = z.object({
  kind: z.literal('site'),
  site: text,
  name: text,
  version: count,
  /** A stored record may lack this. */
  config: sharedSettingsSchema.optional(),
  ...settings,
});

/** An API token. A revocation is final. */
const tokenRecord = z.object({
  kind: z.literal('token'),
  hash: text,
  site: text,
  name: text,
  scope: z.enum(['read', 'operate']),
  createTime: count,
  isRevoked: z.boolean(),
});

export const catalogueRecord = z.discriminatedUnion('kind', [
  tenantRecord,
  erasedRecord,
  siteRecord,
  tokenRecord,
]);

export type CatalogueRecord = z.output<typeof catalogueRecord>;
export type TenantRecord = z.output<typeof tenantRecord>;
export type RetentionWindow = z.output<typeof retentionWindow>;
export type SharedSettings = z.output<typeof sharedSettingsSchema>;
export type SiteRecord = z.output<typeof siteRecord>;
export type TokenRecord = z.output<typeof tokenRecord>;

export function keyOf(record: CatalogueRecord): string {
  if (record.kind === 'site') return `site ${record.site}`;
  return record.kind === 'token' ? `token ${record.hash}` : record.incarnation;
}

/** Two forced failovers can open the same epoch. The site ids then break the tie, as they do for fencing. */
function rankOf(record: CatalogueRecord): readonly [number, string, number] {
  if (record.kind === 'tenant') return [record.epoch, record.site, record.version];
  if (record.kind === 'token') return [Number(record.isRevoked), record.site, 0];
  return [record.kind === 'site' ? record.version : record.epoch, '', 0];
}

export function supersedes(record: CatalogueRecord, known: CatalogueRecord | undefined): boolean {
  if (known === undefined) return true;
  const [one, other] = [rankOf(record), rankOf(known)];
  const at = ([0, 1, 2] as const).find(index => one[index] !== other[index]);
  return at !== undefined && one[at] > other[at];
}

const claimantOf = ({ incarnation, site, parameters }: TenantRecord): Claimant => ({
  incarnation,
  sites: [site],
  supersedes: successionIds(parameters[successionParameter]),
});

/**
 * Whether `one` has taken the name of `other`. A tenant may be back without a record of its new period, as
 * after a forced failover. Such a tenant is left alone, unless `one` knew of that.
 */
export function isSuccessor(one: TenantRecord, other: TenantRecord): boolean {
  const [successor, earlier] = [claimantOf(one), claimantOf(other)];
  const recorded = namedPeriod([...successor.supersedes, ...earlier.supersedes], other.incarnation);
  return other.periods.length <= Math.max(1, recorded) && prevails(successor, earlier);
}

/** The tenant that has a name. `rivals` are other sites' tenants that had it at the same time. */
export interface NameOwner {
  readonly tenant: TenantRecord;
  readonly rivals: readonly TenantRecord[];
  /** The rivals that have not lost the name. While there is one, only an operator can choose. */
  readonly contenders: readonly TenantRecord[];
}

export class Catalogue {
  readonly #records = new Map<string, CatalogueRecord>();

  constructor(records: Iterable<CatalogueRecord> = []) {
    for (const record of records) this.add(record);
  }

  /** Whether `add` would keep the record. */
  isNews(record: CatalogueRecord): boolean {
    return supersedes(record, this.#records.get(keyOf(record)));
  }

  add(record: CatalogueRecord): void {
    if (this.isNews(record)) this.#records.set(keyOf(record), record);
  }

  get records(): CatalogueRecord[] {
    return [...this.#records.values()];
  }

  /** The living and the dropped. */
  get tenants(): TenantRecord[] {
    return this.records.filter(record => record.kind === 'tenant');
  }

  get tokens(): TokenRecord[] {
    return this.records.filter(record => record.kind === 'token');
  }

  tenant(incarnation: string): TenantRecord | undefined {
    const record = this.#records.get(incarnation);
    return record?.kind === 'tenant' ? record : undefined;
  }

  site(site: string): SiteRecord | undefined {
    const record = this.#records.get(`site ${site}`);
    return record?.kind === 'site' ? record : undefined;
  }

  /** A site's name and id, for a message. */
  labelOf(site: string): string {
    const name = this.site(site)?.name;
    return name === undefined ? site : `${name} (${site})`;
  }

  isErased(incarnation: string): boolean {
    return this.#records.get(incarnation)?.kind === 'erased';
  }

  /**
   * Each name's owner at a time in microseconds, or now. In a conflict, `tenant` is the last to take the
   * name that is not superseded. A site has one tenant of a name at a time, so its earlier ones have lost it.
   */
  ownersAt(time: number | null = null): NameOwner[] {
    const since = ({ periods, drop }: TenantRecord): number | undefined => {
      if (time === null) return drop === null ? periods.at(-1)?.from : undefined;
      return periods.find(({ from, to }) => from <= time && (to === null || time < to))?.from;
    };
    const living = this.tenants.filter(tenant => since(tenant) !== undefined);
    return [...Map.groupBy(living, ({ name }) => name).values()].flatMap(named => {
      named.sort((one, other) => (since(other) ?? 0) - (since(one) ?? 0));
      const unbeaten = named.filter(each => !named.some(other => isSuccessor(other, each)));
      const [tenant, ...others] = unbeaten.length > 0 ? unbeaten : named;
      if (tenant === undefined) return [];
      const contenders = others.filter(({ site }) => site !== tenant.site);
      return { tenant, rivals: named.filter(each => each !== tenant), contenders };
    });
  }
}
