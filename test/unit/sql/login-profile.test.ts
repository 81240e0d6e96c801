/** The settings that logins share, on a real engine and log. */
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { scn } from '../../../src/base/scalars.ts';
import { copyApplied } from '../../../src/replica/transfer/database-copy.ts';
import { writeInternally } from '../../../src/sql/internal-session.ts';
import { loginProfile } from '../../../src/sql/login-profile.ts';
import { storeTenantDialect } from '../../../src/sql/native/tenant-dialect.ts';
import { run, TenantSite } from '../../support/tenant-site.ts';

async function open(mode: 'leader' | 'follower' = 'leader'): Promise<TenantSite> {
  const site = await TenantSite.open({ mode });
  onTestFinished(() => site.close());
  if (mode === 'leader') await storeTenantDialect(site.engine, 'mysql');
  return site;
}

const dialectAt = async ({ engine }: TenantSite): Promise<string> =>
  (await loginProfile.dialect(engine)).dialect;

test('the settings are read once, and again after a commit', async () => {
  const site = await open();
  const opened = vi.spyOn(site.engine, 'openSession');
  expect([await dialectAt(site), await dialectAt(site)]).toEqual(['mysql', 'mysql']);
  expect(opened).toHaveBeenCalledOnce();
  await storeTenantDialect(site.engine, 'sqlite');
  expect(await dialectAt(site)).toBe('sqlite');
});

test('a change counts from its acknowledgement', async () => {
  const site = await open();
  await dialectAt(site);
  site.log.hold();
  const appended = site.log.appended.length;
  const storing = storeTenantDialect(site.engine, 'sqlite');
  await vi.waitUntil(() => site.log.appended.length > appended, 30_000);
  expect(await dialectAt(site)).toBe('mysql');
  await site.log.release();
  await storing;
  expect(await dialectAt(site)).toBe('sqlite');
});

test('a change that is undone is never kept', async () => {
  const site = await open();
  site.log.hold();
  const appended = site.log.appended.length;
  const storing = storeTenantDialect(site.engine, 'sqlite').catch(({ code }) => code);
  await vi.waitUntil(() => site.log.appended.length > appended, 30_000);
  const reading = dialectAt(site);
  site.log.lose();
  expect([await storing, await reading]).toEqual(['OBS_TENANT_OUTCOME_UNKNOWN', 'mysql']);
  expect(await dialectAt(site)).toBe('mysql');
});

test('replay, a promotion and a rewind all show', async () => {
  const [leader, follower] = [await open(), await open('follower')];
  const write = (sql: string) => writeInternally(leader.engine, session => run(session, sql));
  const needZones = async (): Promise<boolean[]> => {
    await follower.follow(leader);
    const profiles = await Promise.all([leader, follower].map(({ engine }) => loginProfile.dialect(engine)));
    return profiles.map(({ mayHaveZone }) => mayHaveZone);
  };
  await write('CREATE TABLE __obs_user (name)');
  const path = join(leader.directory, 'past');
  await copyApplied(leader, { path });
  expect(await needZones()).toEqual([false, false]);
  await write("CREATE VIEW today AS SELECT date('now', 'localtime')");
  expect(await needZones()).toEqual([true, true]);
  await leader.engine.rewindTo(path, scn(1));
  expect(await needZones()).toEqual([false, false]);
  await follower.engine.promote();
  expect(await needZones()).toEqual([false, false]);
});
