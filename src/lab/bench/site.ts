/** The time to pair two sites, switch all their tenants over, and fail them all over from a hung site. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Connection, createConnection } from 'mysql2/promise';
import { isElsewhere } from '../../mysql/leader-hint.ts';
import type { LocalSite } from '../local-site.ts';
import { mustSucceed, pairSites, sitePassword, untilFollowing } from '../paired-sites.ts';
import { type Bench, type BenchContext, type Figures, secondsOf } from './bench.ts';
import { startSite } from './primary-site.ts';

/** Tenants that have a writer, spread over the order in which tenants are switched. */
const writersMax = 20;
const writeEveryMs = 50;

/** Writes to whichever site is writable until `signal` aborts. Returns the longest gap between commits. */
async function longestPauseMs(
  sites: readonly LocalSite[],
  tenant: string,
  signal: AbortSignal,
): Promise<number> {
  let longest = 0;
  let committedAt: number | null = null;
  let connection: Connection | null = null;
  for (let turn = 0, isDone = false; !isDone; await sleep(writeEveryMs)) {
    try {
      const port = sites[turn % sites.length]?.sqlPort ?? 0;
      connection ??= await createConnection({
        host: '127.0.0.1',
        port,
        user: `root@${tenant}`,
        password: sitePassword,
      });
      await connection.query(
        committedAt === null ? 'CREATE TABLE IF NOT EXISTS beat (n INT)' : 'INSERT INTO beat VALUES (1)',
      );
      isDone = signal.aborted;
      longest = Math.max(longest, performance.now() - (committedAt ?? performance.now()));
      committedAt = performance.now();
    } catch (error) {
      // After the switchover one site accepts writes, so only a refusal by the other is expected.
      if (signal.aborted && (!isElsewhere(error) || turn % sites.length === sites.length - 1)) throw error;
      connection?.destroy();
      connection = null;
      turn += 1;
    }
  }
  connection?.destroy();
  return longest;
}

async function run(context: BenchContext): Promise<Figures> {
  const { directory, long, small } = context;
  const tenants = long ? 200 : small ? 4 : 20;
  await using first = await startSite('site-a', directory);
  await using second = await startSite('site-b', directory);
  context.note(`Creating and pairing ${tenants} tenants`);
  const names = await pairSites(first, second, tenants);

  const stop = new AbortController();
  const written = names.filter((_, index) => index % Math.ceil(tenants / writersMax) === 0);
  const pauses = Promise.allSettled(written.map(name => longestPauseMs([first, second], name, stop.signal)));
  await sleep(2_000);
  const switchoverSeconds = await secondsOf(async () =>
    mustSucceed(await second.api.call('site-role-change', { kind: 'switchover' })),
  ).finally(() => stop.abort());
  const pauseMsMax = Math.max(
    ...(await pauses).map(pause => (pause.status === 'fulfilled' ? pause.value : Number.NaN)),
  );

  await untilFollowing(first, tenants);
  await sleep(2_000);
  // A hung site is the slow case: its probe ends by a timeout, not by a refused connection.
  second.pause();
  const failoverSeconds = await secondsOf(async () =>
    mustSucceed(await first.api.call('site-role-change', { kind: 'failover', overrides: ['primary'] })),
  );
  return { tenants, switchoverSeconds, pauseMsMax, failoverSeconds };
}

export const siteBench: Bench = {
  name: 'site',
  description: 'switchover and failover of all tenants of a site: 20, or 200 with --long',
  goals: { switchoverSeconds: { atMost: 20 }, pauseMsMax: { atMost: 1000 }, failoverSeconds: { atMost: 10 } },
  run,
};
