/** `drill` and `reinstate` between real sites. */
import { globSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import Database from 'better-sqlite3';
import { expect, test } from 'vitest';
import { must } from '../../src/base/assert.ts';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { LocalSite } from '../../src/lab/local-site.ts';
import { obstandby } from '../support/command.ts';
import {
  expectEqualDatabases,
  infoOf,
  isWritable,
  password,
  query,
  tenant,
  withTwoSites,
} from '../support/two-sites.ts';
import { until } from '../support/wait.ts';

const name = tenant;
const items = (site: LocalSite) => query(site, 'SELECT id, v FROM item ORDER BY id');
const untilItems = (site: LocalSite, count: number) =>
  until(
    `${count} items`,
    () => items(site),
    rows => rows.length === count,
  );

test('a standby is drilled; after its failover, the old primary and a third standby are reinstated', () =>
  withTwoSites({}, async ({ a, b, directory, sourceTo }) => {
    const c = new LocalSite('c', directory, process.env);
    try {
      await query(a, 'CREATE TABLE item (id INT PRIMARY KEY, v TEXT)');
      await query(a, "INSERT INTO item VALUES (1, 'one'), (2, 'two')");
      await query(a, 'CREATE TABLE ballast (v LONGTEXT)');
      for (let row = 0; row < 4; row++) await query(a, `INSERT INTO ballast VALUES ('${'x'.repeat(1e6)}')`);
      await c.start();
      await c.api.call('standby-create', { name, source: sourceTo(a) });
      await untilItems(b, 2);
      await expectEqualDatabases(a, b);

      const checks = ['SELECT count(*) FROM item', 'SELECT 0', 'SELECT * FROM missing'];
      const drill = await b.api.call('drill', { name, checks });
      expect(drill.checks.map(({ passed }) => passed)).toEqual([true, true, false, false]);
      expect(readdirSync(b.dataDirectory)).not.toContain('scratch-drill');
      expect((await obstandby(a, 'drill', name)).body.error?.code).toBe('OBS_DRILL_NOT_STANDBY');
      expect((await obstandby(a, 'reinstate', name)).exitCode).toBe(3);

      await b.stop();
      await query(a, 'DELETE FROM item WHERE id = 1');
      await query(a, String.raw`UPDATE item SET v = 'it''s \\ lost' WHERE id = 2`);
      await query(a, "INSERT INTO item VALUES (3, NULL), (4, 'four')");
      await untilItems(c, 3);
      await a.kill();
      await b.start();
      await b.api.call('failover', { name, force: true });
      await query(b, "INSERT INTO item VALUES (9, 'new')");

      await b.api.call('tenant-create', { name: 'unrelated', rootPassword: password });
      const unrelated = sourceTo(b).replace(`@${name}`, '@unrelated');
      await expect(c.api.call('reinstate', { name, source: unrelated })).rejects.toMatchObject({
        code: 'OBS_PEER_INCARNATION',
      });
      const twoOperators = await Promise.allSettled(
        [1, 2].map(() => c.api.call('reinstate', { name, source: sourceTo(b) })),
      );
      const ends = twoOperators.map(each => (each.status === 'fulfilled' ? each.value : String(each.reason)));
      const rewinds = ends.filter(({ action }) => action === 'rewind');
      expect(rewinds, JSON.stringify(ends)).toMatchObject([{ lostTransactions: 3 }]);

      for (const point of ['reinstate:saved', 'reinstate:copied']) {
        a.setEnvironment('OBSTANDBY_KILL_AT', point);
        await a.start();
        expect(await a.api.call('reinstate', { name, planOnly: true })).toMatchObject({
          action: 'rewind',
          saved: null,
        });
        await expect(a.api.call('reinstate', { name })).rejects.toThrow();
        await a.kill();
      }
      a.setEnvironment('OBSTANDBY_KILL_AT', null);
      await a.start();
      const outcome = await until('the leftovers are removed', () => a.api.call('reinstate', { name }));
      expect(outcome).toMatchObject({ lostTransactions: 3, saved: { comparedWith: 'fork', changedRows: 4 } });
      expect(outcome.transferredBytes).toBeLessThan(outcome.databaseBytes / 20);
      expect(await isWritable(a)).toBe(false);

      const saved = must(outcome.saved, 'the saved state');
      const file = new Database(saved.database, { readonly: true });
      expect(file.prepare('SELECT id FROM item ORDER BY id').pluck().all()).toEqual([2, 3, 4]);
      file.close();
      await b.api.call('tenant-sql', { name, sql: readFileSync(saved.report, 'utf8'), migration: null });
      expect(await untilItems(a, 4)).toEqual([
        { id: 2, v: String.raw`it's \ lost` },
        { id: 3, v: null },
        { id: 4, v: 'four' },
        { id: 9, v: 'new' },
      ]);
      await expectEqualDatabases(b, a);
      await expectEqualDatabases(b, c);
      expect((await obstandby(a, 'reinstate', '--all')).body).toMatchObject({
        tenants: [{ action: 'none' }],
      });
      await a.api.call('switchover', { name });
      expect((await infoOf(a)).role).toBe('PRIMARY');
    } finally {
      await c.kill();
    }
  }));

test.for([true, false])(
  'a cluster whose old log is gone is reinstated by its job, and keeps three replicas (fork state kept: %s)',
  isKept =>
    withTwoSites({ withoutStandby: true }, async ({ a, directory, sourceTo }) => {
      const cluster = await LocalCluster.make('cluster', directory);
      try {
        await query(a, 'CREATE TABLE item (id INT PRIMARY KEY, v TEXT)');
        await a.api.call('tenant-checkpoint', { name });
        await cluster.start();
        // A copy starts its log at a checkpoint, so it cannot rebuild the state at the fork point.
        await cluster.call('standby-create', { name, source: sourceTo(a) });
        await cluster.call('switchover', { name });
        await a.stop();
        await query(await cluster.leaderOf(name), "INSERT INTO item VALUES (1, 'lost')");
        await Promise.all(cluster.servers.map(server => server.kill()));
        await a.start();
        await a.api.call('failover', { name, force: true });
        await query(a, "INSERT INTO item VALUES (2, 'new'), (3, 'new')");
        const copies = () => globSync(`${a.dataDirectory}/tenants/*/fork/*.db`);
        await expect.poll(copies).toHaveLength(1);
        await a.api.call('tenant-checkpoint', { name });
        await a.stop();
        if (!isKept) rmSync(copies()[0]);
        await a.start();
        await cluster.start();
        await until(
          'the cluster is fenced',
          () => cluster.call('tenant-show', { name }),
          info => info.fenced === true,
        );
        await cluster.call('job-run', { kind: 'reinstate', tenant });
        await until(
          'the cluster follows with all its replicas',
          () => cluster.call('tenant-show', { name }),
          info => info.standby?.syncStatus === 'NORMAL' && info.placement?.previousLocality === null,
        );
        await until(
          'three replicas are equal to the primary',
          () => a.api.call('verify', { name }),
          ({ copies }) => copies.length === 4 && copies.every(({ state }) => state === 'equal'),
        );
        const reports = globSync(`${directory}/cluster-*/data/diverged/*.sql`);
        expect(reports).toHaveLength(1);
        expect(readFileSync(must(reports[0], 'a report'), 'utf8')).toContain(
          `\n${isKept ? '' : '-- '}INSERT INTO \`item\` (\`id\`, \`v\`) VALUES (1, 'lost');`,
        );
      } finally {
        await Promise.all(cluster.servers.map(server => server.kill()));
      }
    }),
);
