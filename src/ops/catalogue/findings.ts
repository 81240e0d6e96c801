/** What an operator must decide because of what was found in an archive. Pure. */
import type { SiteFinding } from '../../api/site/site-types.ts';
import { closedCopyStep } from '../../base/catalogue/site.ts';
import { type CatalogueRecord, keyOf, type TenantRecord } from '../../archive/catalogue/records.ts';
import { placeOf } from '../../base/location.ts';
import { keptFailure } from '../../replica/sites/failed-stores.ts';
import type { StoreFailure } from '../../sys/failed-store-table.ts';
import { type Copy, type Entry, isEndedBy, isUnconfirmed, lostRecord } from './entries.ts';

/** A store that this site has left, or that a command has refused, needs no action. */
export function failedStoreFindings(
  failures: readonly StoreFailure[],
  locationsInUse: () => readonly string[],
): SiteFinding[] {
  const places = new Set(failures.length === 0 ? [] : locationsInUse().map(placeOf));
  return failures.flatMap(failure => {
    const { message: problem, hint: nextStep } = keptFailure(failure);
    return places.has(failure.place) ? { subject: 'archive', problem, nextStep, since: failure.time } : [];
  });
}

const endingOf = ({ kind }: CatalogueRecord): string => (kind === 'erased' ? 'erased' : 'dropped');
const eraseCommand = (name: string, record: CatalogueRecord): string =>
  `obstandby tenant erase ${name} --incarnation ${keyOf(record)} --yes`;

export function unconfirmedFindings(entry: Entry, copies: readonly Copy[], siteId: string): SiteFinding[] {
  const { record } = entry;
  if (!isUnconfirmed(entry)) return [];
  const lost = lostRecord(entry, siteId);
  if (lost !== undefined) return copies.length === 0 ? [lostTenant(lost)] : [];
  return copies.flatMap(copy => {
    // A fence has moved the copy past the epoch that it wrote.
    if (!isEndedBy(record, { epoch: copy.isFenced ? copy.epoch - 1 : copy.epoch })) return [];
    return copy.isPrimary || copy.isFenced
      ? endedPrimary(copy.name, record)
      : closedStandby(copy.name, record);
  });
}

const closedStandby = (name: string, record: CatalogueRecord): SiteFinding => ({
  subject: name,
  problem: `its archive says that it was ${endingOf(record)}, and no paired site has confirmed that; the copy here is closed, and may be the last`,
  nextStep: closedCopyStep(name),
});

/** A primary of a recovered cluster, which the lost servers had dropped or erased. */
export const endedPrimary = (name: string, record: CatalogueRecord): SiteFinding => ({
  subject: name,
  problem: `its archive says that it was ${endingOf(record)}, so it stays closed`,
  nextStep:
    record.kind === 'erased'
      ? `To delete what is left: ${eraseCommand(name, record)}`
      : `Finish the drop: obstandby tenant drop ${name} --force. To bring it back afterwards: obstandby tenant undrop ${name}`,
});

/** A tenant that the lost servers of a recovered cluster had created. */
export function lostTenant(record: TenantRecord): SiteFinding {
  const { name, archives } = record;
  const fromArchive =
    archives.length === 0 ? '' : ` Otherwise take it from its archive: obstandby tenant undrop ${name}.`;
  return {
    subject: name,
    problem: `the recovered cluster lacks this tenant, which ${archives.length === 0 ? 'has no archive' : `is archived in ${archives.at(-1)}`}`,
    nextStep: `If another site has a standby, run obstandby failover ${name} --force there.${fromArchive} To give it up: ${eraseCommand(name, record)}`,
  };
}
