/** What an operator must decide about a tenant because of a record that was only read in an archive. Pure. */
import type { SiteFinding } from '../../api/site/site-types.ts';
import type { CatalogueRecord } from '../../archive/catalogue/records.ts';
import { type Copy, type Entry, isEndedBy, isUnconfirmed } from './entries.ts';

export const endingText = ({ kind }: CatalogueRecord): string => (kind === 'erased' ? 'erased' : 'dropped');

export function unconfirmedFindings(entry: Entry, copies: readonly Copy[]): SiteFinding[] {
  const { record } = entry;
  if (!isUnconfirmed(entry)) return [];
  return copies
    .filter(copy => isEndedBy(record, copy))
    .map(({ name }) => ({
      subject: name,
      problem: `its archive says that it was ${endingText(record)}, and no paired site has confirmed that; the copy here is closed, and may be the last`,
      nextStep: `To keep it, if no other site serves it: obstandby failover ${name} --force. To delete it: obstandby tenant drop ${name} --force`,
    }));
}
