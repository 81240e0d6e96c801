/** `obstandby status --watch`: the dashboard's overview in a terminal, until it is interrupted. */
import { setTimeout as sleep } from 'node:timers/promises';
import { causeTexts } from '../../api/status/cause.ts';
import type { Lag, Overview, TenantSummary } from '../../api/status/overview-types.ts';
import { isObError } from '../../base/errors.ts';
import { ageText } from '../../base/quantities.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { autoFailoverLines } from './auto-failover-lines.ts';
import { stageText } from './lag-text.ts';
import { type Output, table } from '../output.ts';
import { survivalLines } from './survival-lines.ts';
import type { Lines } from './printable.ts';

/** A server that takes longer is shown as not responding. */
const overdueMs = 3_000;
const bars = '▁▂▃▄▅▆▇█';

/** Calls `connect` for each update, as a restarted server may listen elsewhere. Throws if the first fails. */
export async function watchStatus(connect: () => ApiClient, output: Output): Promise<never> {
  const isScreen = process.stdout.isTTY && !output.json;
  const clear = (): boolean => isScreen && process.stdout.write('\u001b[H\u001b[2J');
  // The reader of a pipe has left.
  process.stdout.once('error', () => process.exit());
  let intervalMs: number | null = null;
  for (;;) {
    // Old figures must not stay on the screen as if they were current.
    const overdue = setTimeout(() => {
      clear();
      output.note('The server is not responding; the current lag is unknown.');
    }, overdueMs);
    try {
      const overview = await connect().overview();
      clear();
      output.nameSites(overview);
      output.result(
        overview,
        overviewText(overview, isScreen ? process.stdout.rows : Number.POSITIVE_INFINITY),
      );
      intervalMs = overview.intervalMs;
    } catch (error) {
      if (intervalMs === null || !isObError(error)) throw error;
      clear();
      output.error(error);
    } finally {
      clearTimeout(overdue);
    }
    await sleep(intervalMs);
  }
}

/** Leaves out the best tenants if there are more than fit into `linesMax`. */
function overviewText(
  { site, time, headline, causes = [], inProgress, nextSteps, survival, autoFailover, tenants }: Overview,
  linesMax: number,
): Lines {
  const head = [
    `${site}, ${new Date(time).toISOString().slice(0, 19)}Z`,
    ...(causes.length > 0 || inProgress !== undefined
      ? causeTexts(causes, inProgress, time * 1_000)
      : [headline, ...nextSteps.slice(0, 1)]),
    ...survivalLines(survival ?? null),
    ...autoFailoverLines(autoFailover),
    '',
  ];
  const shown = tenants.slice(0, Math.max(1, linesMax - head.length - 6));
  const rows = shown.map(({ name, role, atRisk, trend, archiveLag, backupAgeSeconds, problem }) => [
    name,
    role ?? 'unknown',
    lagText(atRisk) ?? (role === 'PRIMARY' ? 'no copy' : 'unknown'),
    sparkline(trend),
    lagText(archiveLag) ?? '-',
    backupAgeSeconds === null ? '-' : ageText(backupAgeSeconds),
    problem ?? '',
  ]);
  const rest = shown.length < tenants.length ? [`… and ${tenants.length - shown.length} more`] : [];
  return [
    head,
    table(
      ['TENANT', 'ROLE', 'DATA AT RISK', 'LAST 5 MINUTES', 'ARCHIVE LAG', 'LAST BACKUP', 'ATTENTION'],
      rows,
    ),
    ...rest,
  ];
}

const lagText = (lag: Lag | null): string | null => (lag === null ? null : stageText(lag));

function sparkline(trend: TenantSummary['trend']): string {
  const top = Math.max(0.1, ...trend.filter(value => value !== null));
  return trend
    .map(value => (value === null ? ' ' : bars[Math.round((value / top) * (bars.length - 1))]))
    .join('');
}
