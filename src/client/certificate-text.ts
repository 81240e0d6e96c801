/** A loss certificate as text, for the command line and the dashboard. */
import type { GroupCertificate } from '../api/site/group-types.ts';
import type { LossCertificate } from '../api/tenant-types.ts';
import { countText } from '../base/quantities.ts';
import { timeText } from './time-text.ts';

const noFailover = 'No failover has been performed at this site';

export function certificateText(certificate: LossCertificate | null): string {
  if (certificate === null) return noFailover;
  const { tenant, oldEpoch, newEpoch, cutLsn, cutScn } = certificate;
  return [
    `LOSS CERTIFICATE of tenant ${tenant}, epoch ${oldEpoch} → ${newEpoch}${marksOf(certificate)}`,
    `  kept: everything up to LSN ${cutLsn}, SCN ${cutScn} (${timeText(cutScn)})`,
    `  lost: ${lostText(certificate)}`,
    ...protectionLines(certificate),
  ].join('\n');
}

export function groupCertificateText(certificate: GroupCertificate | null): string {
  if (certificate === null) return noFailover;
  return [
    `LOSS CERTIFICATE of group ${certificate.group}`,
    `  kept: ${groupCutText(certificate)}`,
    ...certificate.members.map(member => {
      const { tenant, oldEpoch, newEpoch, cutLsn } = member;
      const kept = `  ${tenant}: epoch ${oldEpoch} → ${newEpoch}${marksOf(member)}, kept up to LSN ${cutLsn}`;
      return [kept, `lost: ${lostText(member)}`, ...protectionLines(member).map(line => line.trim())].join(
        '; ',
      );
    }),
  ].join('\n');
}

export const groupCutText = ({ scn, flaw }: Pick<GroupCertificate, 'scn' | 'flaw'>): string =>
  flaw === null
    ? `every member up to SCN ${scn} (${timeText(scn)})`
    : `the members up to different points, at most SCN ${scn}: ${flaw}`;

const marksOf = ({ automatic, forced }: LossCertificate): string =>
  `${automatic ? ' (automatic)' : ''}${forced ? ' (forced)' : ''}`;

function lostText(certificate: LossCertificate): string {
  const { cutLsn, cutScn, lostTransactions, lostLsnEnd, lostScnEnd } = certificate;
  return lostTransactions === null && certificate.lastContact === null
    ? 'unknown: this site never had contact with a primary (for example, after a restore)'
    : lostTransactions === null
      ? `not counted yet; the count is added when the old primary returns (last known end: LSN ${certificate.knownEndLsn ?? '?'}, last contact ${timeText(certificate.lastContact ?? 0)})`
      : lostTransactions === 0
        ? 'nothing'
        : `${countText(lostTransactions, 'transaction')}: LSN ${cutLsn}…${lostLsnEnd}, SCN ${cutScn}…${lostScnEnd}`;
}

function protectionLines({ protection, lostTransactions }: LossCertificate): string[] {
  if (protection === undefined || lostTransactions === 0) return [];
  const { mode, verdict, why, asOf } = protection;
  const text = {
    certified: `zero loss is certified: every commit acknowledged before ${timeText(asOf)} is kept`,
    conditional: `every acknowledged commit is kept, unless ${why}`,
    uncertified: `acknowledged commits may be missing, which this site cannot rule out: ${why}`,
  }[verdict];
  return [`  ${mode}: ${text}`];
}
