/**
 * Puts the answers of `status` to the test: whatever it says that a tenant survives is then done to that
 * tenant.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import Database from 'better-sqlite3';
import { deadlineMs } from '../../support/wait.ts';
import { type Deployment, thresholdMs } from './deployment.ts';
import type { Event, Scene } from './events.ts';
import type { Site } from './site.ts';

/** No monitor can report a silent fault at once, so `status` gets this long to notice one. */
const detectionMs = thresholdMs + 2_000;
/** A lag is as old as the last heartbeat, and a group's cut trails its idle member's closed SCN. */
const lagMarginMs = 4_000;
/** How far an SCN may differ from the test's own clock. */
const clockMarginMs = 500;

/** Returns the tenants with their primary at `primary` that survive `question`, according to `asked`. */
async function survivors(deployment: Deployment, asked: Site, primary: Site, question: string) {
  if (!asked.isUp) return [];
  if (deployment.faultedAt !== null)
    await sleep(Math.max(0, deployment.faultedAt + detectionMs - performance.now()));
  const askedMs = performance.now();
  const status = await deployment.run(asked, 'status');
  const claims = deployment.histories.flatMap(history => {
    const info = status.tenants?.find(({ name }) => name === history.tenant);
    const answer = info?.survival[question];
    if (answer?.verdict !== 'yes' || (info.role === 'PRIMARY') !== (asked === primary)) return [];
    // An export obtains the log that a living primary holds back on purpose.
    const isWhole = question === 'mistake' && info.archive?.holdsLogBack === true;
    return { history, status, askedMs, lossMs: isWhole ? 0 : (answer.lossSeconds ?? 0) * 1_000 };
  });
  deployment.note(`  ${asked.name} says yes for: ${claims.map(({ history }) => history.tenant).join(', ')}`);
  return claims;
}

async function loseSite({ deployment, primary, standby, site }: Scene): Promise<void> {
  const claims = await survivors(deployment, site, primary, 'site');
  if (claims.length === 0) return;
  await primary.cluster.kill();
  for (const { history, status, askedMs, lossMs } of claims) {
    const { tenant, writers } = history;
    const takeover = status.site?.autoFailover?.takeovers.find(({ to }) => to === standby.name);
    const isAutomatic =
      status.autoFailover?.state === 'ready' &&
      takeover !== undefined &&
      // The lists of tenants that stay are cut short, so the mode decides for those that they leave out.
      takeover.staying.every(each => !each.tenants.includes(tenant)) &&
      (status.tenants.find(({ name }) => name === tenant).protection?.mode ?? 'maximum-performance') !==
        'maximum-performance';
    const failover = tenant === 'busy' ? 'group failover pair' : `failover ${tenant}`;
    if (!isAutomatic) await deployment.mustRun(standby, `${failover}${deployment.primaryDown}`);
    await writers.writesAt('proxy', deadlineMs);
    const keptMs = isAutomatic ? performance.now() : askedMs - lossMs - lagMarginMs;
    history.assertKept(
      await history.rowsAt('proxy'),
      keptMs,
      'status promised to survive the loss of a site',
    );
  }
}

async function loseServer({ deployment, random }: Scene): Promise<void> {
  const [rome] = deployment.sites;
  const server = random.pick(rome.cluster.servers);
  const claims = await survivors(deployment, rome, rome, 'server');
  if (claims.length === 0) return;
  await server.kill();
  for (const { history, askedMs } of claims) {
    await history.writers.writesAt('proxy', deadlineMs);
    history.assertKept(
      await history.rowsAt('proxy'),
      askedMs,
      'status promised to survive the loss of a server',
    );
  }
}

/** An export of the state before a mistake must have exactly the rows of that time. */
async function undoMistake({ deployment, primary }: Scene): Promise<void> {
  const claims = await survivors(deployment, primary, primary, 'mistake');
  await sleep(2 * clockMarginMs);
  for (const { history, askedMs, lossMs } of claims) {
    const untilMs = askedMs - lossMs;
    const time = new Date(performance.timeOrigin + untilMs).toISOString();
    const file = join(deployment.directory, `${history.tenant}-${Math.round(untilMs)}.db`);
    await deployment.mustRun(primary, `tenant export ${history.tenant} --until-time ${time} --to`, file);
    const database = new Database(file, { readonly: true });
    const rows = new Set<number>(database.prepare('SELECT n FROM written').pluck().all());
    database.close();
    history.assertKept(rows, untilMs - clockMarginMs, `status promised a restore to ${time}`);
    const later = history.writers.acknowledged.filter(
      row => rows.has(row.n) && row.sentMs > untilMs + clockMarginMs,
    );
    assert.deepEqual(later, [], `the export of ${history.tenant} has rows from after ${time}`);
  }
}

export const claims: Record<string, Event> = {
  'lose the primary site': { weight: 3, run: loseSite },
  'lose a server': { weight: 3, needs: ({ servers }) => servers[0] > 1, run: loseServer },
  'undo a mistake': { weight: 2, needs: ({ hasArchive }) => hasArchive, run: undoMistake },
};
