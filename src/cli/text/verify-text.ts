/** The text output of `verify`: the table of copies, and the next step for each copy that is not equal. */
import type { ClusterInfo } from '../../api/cluster/cluster-types.ts';
import type { ColumnstoreComparison } from '../../api/columnstore-types.ts';
import type { CopyResult, NotComparedReason, Verification } from '../../api/verify-types.ts';
import { bytesText } from '../../base/quantities.ts';
import { shellWord } from '../../base/shell-word.ts';
import { rebuildStep } from '../../server/entry.ts';
import { table } from '../output.ts';
import type { Lines } from './printable.ts';

type DifferentCopy = Extract<CopyResult, { state: 'different' }>;

export function verificationText(
  { tenant, lsn, pages, pageBytes, copies, columnstores = [] }: Verification,
  nextSteps: readonly string[],
): Lines {
  const read = `${pages} pages (${bytesText(pages * pageBytes)}) at LSN ${lsn}`;
  const equal = copies.filter(({ state }) => state === 'equal').length;
  let summary = `${equal} of ${copies.length} copies are equal; ${read}`;
  if (lsn === null) summary = 'nothing was compared';
  else if (copies.length === 1) summary = `no other copy is known to compare with; read ${read}`;
  const rows = copies.map(copy => [copy.siteName, copy.role ?? '-', copy.server ?? '-', resultText(copy)]);
  return [
    table(['SITE', 'ROLE', 'SERVER', 'RESULT'], rows),
    '',
    `${tenant}: ${summary}`,
    ...columnstores.map(store => `columnstore on ${store.server}: ${comparisonText(store)}`),
    ...nextSteps.map(step => `  → ${step}`),
  ];
}

function comparisonText(store: ColumnstoreComparison): string {
  if (store.state === 'equal') return `equal to the rows; tables compared: ${store.tables}`;
  if (store.state === 'not-compared') return `not compared: ${store.detail}`;
  return `DIFFERENT in ${store.different.map(name => JSON.stringify(name)).join(', ')}, now loaded again`;
}

const causes = { minority: 'in the minority', tie: 'no majority', checksum: 'failed its checksum' } as const;

function resultText(copy: CopyResult): string {
  if (copy.state === 'equal') return 'equal';
  if (copy.state === 'not-compared') return `not compared (${copy.reason}): ${copy.detail}`;
  const { cause, pages, differentPages } = copy;
  const more = differentPages > pages.length ? ` and ${differentPages - pages.length} more` : '';
  return `DIFFERENT (${causes[cause]}): ${differentPages === 1 ? 'page' : 'pages'} ${pages.join(', ')}${more}`;
}

/** `cluster` describes the site that ran the comparison; null if it is not known. */
export function verificationSteps(verification: Verification, cluster: ClusterInfo | null): string[] {
  const steps = verification.copies.flatMap(copy => {
    if (copy.state === 'equal') return [];
    if (copy.state === 'different') return [repairStep(copy, verification, cluster)];
    return retrySteps[copy.reason]?.(copy) ?? [];
  });
  return [...new Set(steps)];
}

const nameOf = ({ siteName, server, node }: CopyResult): string =>
  node === null ? siteName : `${server ?? node} at ${siteName}`;

const retrySteps: Readonly<Record<NotComparedReason, ((copy: CopyResult) => string) | null>> = {
  unreachable: copy =>
    `Make ${nameOf(copy)} reachable and verify again.${
      copy.node === null && copy.site !== null
        ? ` If that standby is gone for good, run at its source: obstandby standby forget TENANT --site ${shellWord(copy.site)}`
        : ''
    }`,
  behind: copy =>
    `Verify again when ${nameOf(copy)} has caught up. obstandby status there shows its lag, recovery target and apply delay.`,
  'archive-only': ({ tenant }) =>
    `To compare a standby with its source, add a network source: obstandby standby source ${tenant} --from HOST:PORT --user root@${tenant} --password-file FILE --location URI`,
  'not-privileged': copy =>
    `To include ${nameOf(copy)}, the standby must log in to its source as a user with SUPER. Set the user and its current password with obstandby standby source.`,
  'other-epoch': copy => `Follow the next step of obstandby status at ${copy.siteName}, then verify again.`,
  // The steps of the other copies cover it.
  'no-other-copy': null,
  failed: copy => `Check ${nameOf(copy)} with obstandby cluster status there, then verify again.`,
};

function repairStep(copy: DifferentCopy, verification: Verification, cluster: ClusterInfo | null): string {
  const { tenant, siteName, cause } = copy;
  if (cause === 'tie')
    return 'No majority shows which copies are right. Check the data of each with weak reads before you rebuild any; a standby restored from the archive adds an independent copy.';
  if (cause === 'checksum')
    return `${nameOf(copy)} has a damaged page. It is rebuilt automatically if its cluster has an intact replica; otherwise follow obstandby status at ${siteName}. Then verify again.`;
  const siblings = verification.copies.filter(each => each.site === copy.site && each.tenant === tenant);
  const intact = siblings.find(({ state }) => state === 'equal');
  if (intact === undefined) {
    const recreate = `obstandby tenant drop ${tenant} --force; obstandby standby create ${tenant} --from HOST:PORT --user root@TENANT --password-file FILE`;
    return copy.role === 'PRIMARY'
      ? `The primary at ${siteName} is in the minority. Check the data at a standby that is equal, and run obstandby switchover there. Then re-create ${siteName} as its standby: ${recreate}`
      : `Re-create the standby at ${siteName} from a site that is equal: ${recreate}`;
  }
  const placed = cluster?.tenants.find(({ name }) => name === tenant);
  const replica = placed?.replicas.find(({ nodeId }) => nodeId === copy.node);
  if (copy.site !== verification.site || cluster === null || placed === undefined || replica === undefined)
    return `Rebuild the replica on ${nameOf(copy)}: obstandby verify ${tenant} at that site prints the commands.`;
  // A new replica is copied from the leader.
  const transfer = siblings.some(({ isLeader, state }) => isLeader && state !== 'equal')
    ? `obstandby tenant transfer-leader ${tenant} --to ${intact.server}; then `
    : '';
  return `Rebuild the replica on ${nameOf(copy)}: ${transfer}${rebuildStep(cluster, placed, replica)}`;
}
