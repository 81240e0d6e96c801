/** Deleting from an archive that has no room for another write. */
import { expect, test } from 'vitest';
import { TenantLayout } from '../../../src/archive/layout.ts';
import { retiredKeepMs } from '../../../src/archive/limits.ts';
import { differences, tenant } from '../../sim/archive-scenario.ts';
import { archived } from '../../support/backed-up-archive.ts';
import type { SimulatedMedium } from '../../support/sim/object-store.ts';

const layout = new TenantLayout(tenant.incarnation);
const backupsIn = ({ objects }: SimulatedMedium) =>
  [...objects.keys()].filter(key => key.endsWith('/record'));

test.for([
  ['bytes', 0, false],
  ['bytes', 0, true],
  ['objects', 0, false],
  ['objects', 8, false],
] as const)('a purge needs no free %s (%i over the quota, inline: %s)', async ([unit, over, isBilled]) => {
  const { world, log, archiver, purge, third } = await archived(1, isBilled);
  const { medium } = world;
  archiver.close();
  const used = () => (unit === 'bytes' ? medium.usedBytes : medium.objects.size);
  const before = used();
  medium.limit[unit] = before - over;
  expect(await purge(third.minimum.scn)).toMatchObject({ keptBackup: third.backupId, wasFull: true });
  expect(used()).toBeLessThan(before - over);
  expect(backupsIn(medium)).toEqual([layout.backupRecord(third.backupId)]);
  expect(await differences(world, log)).toEqual([]);
});

test('a purge that cannot record its deletions says so, and its repetition records them', async () => {
  const { world, log, archiver, purge, third } = await archived(2);
  archiver.close();
  world.medium.limit.bytes = 0;
  await expect(purge(third.minimum.scn)).rejects.toMatchObject({ code: 'OBS_ARCHIVE_PURGE_UNRECORDED' });
  const { problems } = await world.audit();
  expect(problems[0]).toContain('the end of the archive can be restored without it');
  world.medium.limit.bytes = Number.POSITIVE_INFINITY;
  await purge(third.minimum.scn);
  expect(await differences(world, log)).toEqual([]);
});

test('a full archive loses nothing to a plan, to another site, or that a standby needs', async () => {
  const { world, archiver, purge, first, third } = await archived(3);
  const { medium } = world;
  archiver.close();
  medium.limit.bytes = 0;
  const { size } = medium.objects;
  await purge(third.minimum.scn, { planOnly: true });
  await expect(purge(third.minimum.scn, { siteId: 'south', isFull: true })).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_FENCED',
  });
  expect(medium.objects.size).toBe(size);
  await expect(purge(third.minimum.scn, { neededFrom: first.start.lsn })).rejects.toThrow('too full');
  const chunk = await world.time.until(world.reader().read(first.start, 1));
  expect(chunk?.start).toEqual(first.start);
});

test.for(['archiver', 'purge'])(
  'the %s deletes retired objects at once when they block the log',
  async who => {
    const { world, log, archiver, purge, third } = await archived(4);
    await purge(third.minimum.scn);
    expect(backupsIn(world.medium)).toHaveLength(3);
    world.medium.limit.bytes = world.medium.usedBytes;
    if (who === 'purge') await purge(third.minimum.scn, { isFull: true });
    else await world.time.until(archiver.flushTo(world.write(log, 2).lsn, retiredKeepMs / 10));
    expect(backupsIn(world.medium)).toHaveLength(1);
    expect(await differences(world, log)).toEqual([]);
  },
);
