/** A loss certificate as text, for the command line and the dashboard. */
import type { LossCertificate } from '../api/tenant-types.ts';
import { timeText } from './time-text.ts';

export function certificateText(certificate: LossCertificate | null): string {
  if (certificate === null) return 'No failover has been performed at this site';
  const { tenant, oldEpoch, newEpoch, cutLsn, cutScn, lostTransactions, lostLsnEnd, lostScnEnd } =
    certificate;
  const known =
    lostTransactions === null && certificate.lastContact === null
      ? 'unknown: this site never had contact with a primary (for example, after a restore)'
      : lostTransactions === null
        ? `not counted yet; the count is added when the old primary returns (last known end: LSN ${certificate.knownEndLsn ?? '?'}, last contact ${timeText(certificate.lastContact ?? 0)})`
        : lostTransactions === 0
          ? 'nothing'
          : `${lostTransactions} transactions: LSN ${cutLsn}…${lostLsnEnd}, SCN ${cutScn}…${lostScnEnd}`;
  return [
    `LOSS CERTIFICATE of tenant ${tenant}, epoch ${oldEpoch} → ${newEpoch}${certificate.automatic ? ' (automatic)' : ''}${certificate.forced ? ' (forced)' : ''}`,
    `  kept: everything up to LSN ${cutLsn}, SCN ${cutScn} (${timeText(cutScn)})`,
    `  lost: ${known}`,
    ...protectionLines(certificate),
  ].join('\n');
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
