/**
 * Several tenants archive to one disk, and it does not answer for a while: commits go on, and later the
 * archives too. One that is Mandatory fills the log disk instead, and operators see that nothing is written.
 */
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import {
  connect,
  createTenant,
  endAll,
  failureOf,
  infoOf,
  notesOf,
  startSite,
  temporaryDirectory,
  upTo,
  writeNotes,
} from '../support/lone-site.ts';
import { canMountFailing, freezeDisk, mountFailingDisk } from '../support/small-disk.ts';
import { until } from '../support/wait.ts';

const tenants = ['orders', 'stock', 'people', 'prices'];
const diskBytes = 96 * 1_048_576;
const mounts = await canMountFailing();
afterEach(endAll);

test.runIf(mounts)(
  'commits do not wait for a dead archive, and the archives go on when it is back',
  async () => {
    const mount = join(temporaryDirectory(), 'archive');
    mountFailingDisk(mount, diskBytes);
    const site = await startSite();
    const archived = async (name: string): Promise<void> => {
      const { log } = await infoOf(site, name);
      await until(
        `the archive of ${name} reaches the end of the log`,
        () => infoOf(site, name),
        info => (info.archive?.archivedLsn ?? 0) >= log.endLsn,
      );
    };
    for (const name of tenants) {
      await createTenant(site, name);
      const dest = `LOCATION=file://${join(mount, name)}?create=true LAG_TARGET=100ms`;
      await site.api.call('archive-dest', { name, dest });
      await site.api.call('archive-start', { name });
      await writeNotes(site, name, 10);
      await archived(name);
    }
    const thaw = freezeDisk(mount);
    for (const name of tenants) await writeNotes(site, name, 10, 11);
    for (const name of tenants) {
      await until(
        `the archive of ${name} is known not to answer`,
        () => infoOf(site, name),
        info => (info.archive?.comment ?? '') !== '',
      );
    }
    for (const name of tenants) {
      await writeNotes(site, name, 10, 21);
      expect(await notesOf(site, name)).toEqual(upTo(30));
    }
    thaw();
    for (const name of tenants) await archived(name);
  },
);

test('a tenant whose log disk is full for the sake of a dead archive is not shown as writable', async () => {
  const site = await startSite({
    settings: { log: { blockBytes: 262_144, diskBytesMax: 1_048_576 } },
    tenants: ['orders'],
  });
  const place = join(temporaryDirectory(), 'archive');
  const dest = `LOCATION=file://${place}?create=true BINDING=Mandatory`;
  await site.api.call('archive-dest', { name: 'orders', dest });
  await site.api.call('archive-start', { name: 'orders' });
  await writeNotes(site, 'orders', 1);
  expect((await infoOf(site, 'orders')).writesRefused).toBe(null);
  renameSync(place, `${place}-gone`);
  const client = await connect(site, 'orders');
  const fill = async (): Promise<void> => {
    for (let n = 2; n < 200; n += 1)
      await client.execute('INSERT INTO note VALUES (?, ?)', [n, `${n} `.repeat(5_000)]);
  };
  expect((await failureOf(fill())).message).toContain('the log disk');
  const { writesRefused } = await infoOf(site, 'orders');
  expect(writesRefused).toMatch(/the log disk is full: .* the log is retained for: archive/);
});
