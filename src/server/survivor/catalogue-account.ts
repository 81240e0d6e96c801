/** Compares a survivor's sys tenant with the catalogue in its archives, which may be newer. Pure. */
import type { SiteFinding } from '../../api/site/site-types.ts';
import type { TenantOutcome } from '../../api/tenant-batch.ts';
import {
  type CatalogueRecord,
  keyOf,
  type TenantRecord,
  type TokenRecord,
} from '../../archive/catalogue/records.ts';
import type { TenantId } from '../../base/scalars.ts';
import { isEndedBy, isRetained } from '../../ops/catalogue/entries.ts';
import { endedPrimary, lostTenant } from '../../ops/catalogue/findings.ts';
import type { SysSnapshot } from './sys-snapshot.ts';

export interface CatalogueAccount {
  /** The primaries that were dropped or erased, each with the text that says so. They must not open. */
  readonly ended: ReadonlyMap<TenantId, string>;
  /** The tenants that the sys tenant does not list. */
  readonly absent: readonly TenantOutcome[];
  readonly warnings: readonly string[];
}

const textOf = ({ problem, nextStep }: SiteFinding): string => `${problem}. ${nextStep}`;

export function accountFor(
  records: readonly CatalogueRecord[],
  sys: SysSnapshot,
  siteId: string,
): CatalogueAccount {
  const listed = Map.groupBy(sys.tenants, ({ incarnation }) => incarnation);
  const ended = new Map<TenantId, string>();
  const absent: TenantOutcome[] = [];
  const warnings: string[] = [];
  for (const record of records) {
    const copies = listed.get(keyOf(record)) ?? [];
    for (const copy of copies)
      if (copy.role === 'PRIMARY' && isEndedBy(record, copy))
        ended.set(copy.id, textOf(endedPrimary(copy.name, record)));
    if (record.kind === 'tenant' && copies.length === 0 && (record.drop === null || isRetained(record, null)))
      absent.push({ tenant: record.name, ms: 0, ...absence(record, siteId) });
    if (record.kind === 'token') warnings.push(...tokenWarnings(record, sys, siteId));
  }
  return { ended, absent, warnings };
}

function absence(record: TenantRecord, siteId: string): Pick<TenantOutcome, 'state' | 'detail'> {
  if (record.site !== siteId) return { state: 'skipped', detail: `it belongs to site ${record.site}` };
  if (record.drop !== null)
    return { state: 'skipped', detail: 'it was dropped; see obstandby tenant list --dropped' };
  return { state: 'incomplete', detail: textOf(lostTenant(record)) };
}

function tokenWarnings(
  { name, hash, site, isRevoked }: TokenRecord,
  sys: SysSnapshot,
  siteId: string,
): string[] {
  if (sys.tokenHashes.includes(hash))
    return isRevoked ? [`API token '${name}' was revoked. The server revokes it again after its start.`] : [];
  return site === siteId && !isRevoked
    ? [`API token '${name}' is lost. Replace it with obstandby token create.`]
    : [];
}
