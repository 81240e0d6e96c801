/** Role changes from which a standby or a member of a group was absent, at real sites. */
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { LocalSite } from '../../src/lab/local-site.ts';
import { infoOf, isWritable, password, query, tenant, withTwoSites } from '../support/two-sites.ts';
import { until } from '../support/wait.ts';

async function startThird(directory: string): Promise<LocalSite> {
  const site = new LocalSite('site-c', directory, process.env);
  onTestFinished(() => site.kill());
  await site.start();
  return site;
}

test('a standby that was down during a switchover finds the new primary', () =>
  withTwoSites({}, async ({ a, b, directory, sourceTo }) => {
    const c = await startThird(directory);
    await c.api.call('standby-create', { name: tenant, source: sourceTo(a) });
    await query(a, 'CREATE TABLE seen (n INTEGER)');
    await until('the table', () => query(c, 'SELECT * FROM seen'));
    // This takes many more round trips than the notice that the login of the new standby started.
    await c.api.call('verify', { name: tenant });
    await c.stop();
    await b.api.call('switchover', { name: tenant });
    await a.kill();
    await c.start();
    await expect(c.api.call('failover', { name: tenant })).rejects.toMatchObject({
      code: 'OBS_ROLE_HEIR_ALIVE',
    });
    await b.kill();
    await c.api.call('failover', { name: tenant, overrides: ['primary'] });
    expect(await isWritable(c)).toBe(true);
    await c.kill();
  }));

test('a standby of an archive that the new primary does not use needs an override', () =>
  withTwoSites({ transport: 'archive', withoutStandby: true }, async ({ a, b, directory, sourceTo }) => {
    const source = `SERVICE=${a.addresses.peerAddress} USER=root@${tenant} PASSWORD=${password}`;
    await b.api.call('standby-create', { name: tenant, source });
    await b.api.call('switchover', { name: tenant });
    await a.kill();
    const c = await startThird(directory);
    await c.api.call('standby-create', { name: tenant, source: sourceTo(a) });
    await until(
      'the new epoch',
      () => infoOf(c),
      ({ roleEpoch }) => roleEpoch === 2,
    );
    await expect(c.api.call('failover', { name: tenant })).rejects.toMatchObject({
      code: 'OBS_ROLE_PRIMARY_UNKNOWN',
    });
    await b.kill();
    await c.api.call('failover', { name: tenant, overrides: ['primary'] });
    expect(await isWritable(c)).toBe(true);
    await c.kill();
  }));

for (const transport of ['tcp', 'archive'] as const) {
  test(`a member that a forced failover over ${transport} left out is closed`, () =>
    withTwoSites({ transport }, async ({ a, b, directory }) => {
      const name = 'kept';
      const group = { name: 'pair', members: [name, tenant] };
      let source = `SERVICE=${a.addresses.peerAddress} USER=root@${name} PASSWORD=${password}`;
      await a.api.call('tenant-create', { name, rootPassword: password });
      if (transport === 'archive') {
        source = `LOCATION=file://${join(directory, name)}`;
        await a.api.call('archive-dest', { name, dest: `${source}?create=true` });
        await a.api.call('archive-start', { name });
        await a.api.call('backup', { name });
      }
      await b.api.call('standby-create', { name, source });
      for (const site of transport === 'archive' ? [a, b] : [a])
        await until('the group', () => site.api.call('group-create', group));
      await b.api.call('tenant-drop', { name: tenant, force: true });
      if (transport === 'archive') await a.kill();
      else {
        // The member diverges, so it stays fenced and has no source to tell it that the group was dropped.
        await b.api.call('standby-recover', { name, until: 'cancel' });
        await a.api.call('tenant-open', { name });
      }
      await b.api.call('group-role-change', { name: 'pair', kind: 'failover', force: true });
      if (transport === 'archive') {
        await a.start();
        expect(await isWritable(a)).toBe(false);
      }
      await until(
        'the refusal',
        () => infoOf(a),
        info => /failed over to another site without it/.test(info.writesRefused),
      );
      await expect(query(a, 'CREATE TABLE late (n INTEGER)')).rejects.toThrow(/without it/);
      await (transport === 'archive' ? a : b).api.call('group-drop', { name: 'pair', force: true });
      await until('a write', () => isWritable(a), Boolean);
    }));
}
