/** A tenant's protection or a pairing's policy in one line, for the command line and the dashboard. */
import type { ProtectionInfo } from '../api/site/protection-types.ts';

type Shown = Pick<ProtectionInfo, 'mode' | 'maxLagMs'> & Partial<ProtectionInfo>;

export function protectionText({ mode, level = mode, maxLagMs, pending, provisionalReads }: Shown): string {
  return [
    mode,
    maxLagMs === null ? '' : ` of ${maxLagMs} ms`,
    level === mode ? '' : ` (level: ${level})`,
    pending === undefined ? '' : `; ${protectionText(pending)} once the standby has caught up`,
    provisionalReads === true ? ', with provisional reads' : '',
  ].join('');
}
