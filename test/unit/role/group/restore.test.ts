/** How far a group can be restored from real archives, some of which have missed role changes. */
import { expect, test } from 'vitest';
import { restorableScn } from '../../../../src/role/group/cut.ts';
import { ArchiveWorld } from '../../../sim/archive-scenario.ts';
import { MemoryClog } from '../../../support/memory-clog.ts';

/**
 * Archives a member that writes every second. `A1:0-7` says that site A archives epoch 1 from second 0 to 7.
 * After a failover, `B2@5:6-9` continues the log from second 5. Epochs that begin in the same second come
 * from one role change.
 */
async function archive(history: string) {
  const world = new ArchiveWorld(1);
  const start = world.time.wall();
  const runUntil = (second: number) => world.time.run(second * 1_000 - (world.time.wall() - start) / 1_000);
  const ends = [];
  let log = new MemoryClog();
  for (const each of history.split(' ')) {
    const [, siteId, ...numbers] = /^(\w)(\d)(?:@(\d+))?:(\d+)-(\d+)$/.exec(each);
    const [epoch, fork, from, to] = numbers.map(Number);
    const openedAt = ends[fork] ?? null;
    log = log.copyUpTo((openedAt ?? log.state().end).lsn, epoch);
    await runUntil(from);
    const options = { siteId, epoch, openedAt, operationId: `at ${from}` };
    const archiver = world.archiver(log, world.store(siteId), options);
    archiver.start();
    for (let second = from; second <= to; second += 1) {
      await runUntil(second);
      ends[second] = world.write(log, 1);
      await world.time.until(archiver.flushTo(ends[second].lsn, 500));
    }
    archiver.close();
  }
  return { start, epochs: await world.time.until(world.reader().archivedEpochs()) };
}

test.for([
  ['have seen the same failover', 'A1:0-7 B2@5:8-12', 'A1:0-7 B2@4:8-10', 10],
  ['have seen a failover, and no log after it', 'A1:0-7 B2@5:8-8', 'A1:0-7 B2@4:8-8', 8],
  ['were started at different times', 'A1:0-9', 'A1:3-8', 8],
  ['differ in role changes before the group existed', 'A1:0-2 B2@2:3-4 A3@4:5-12', 'A1:0-11', 11],
  ['miss a failover', 'A1:0-5 B2@5:6-12', 'A1:0-7', 5],
  ['miss two failovers', 'A1:0-5 B2@5:6-8 C3@8:9-12', 'A1:0-7', 5],
  ['miss a failover and the return', 'A1:0-5 B2@5:6-8 A3@8:9-12', 'A1:0-7', 5],
  ['miss a failover that no archive has recorded', 'A1:0-5 A3:9-12', 'A1:0-7', 5],
  ['miss a failover to a standby that was further behind', 'A1:0-5 B2@5:6-7 C3@3:8-12', 'A1:0-7', 3],
  ['miss a switchover and the switchover back', 'A1:0-5 B2@5:6-8 A3@8:9-12', 'A1:0-4', 4],
  ['come from different primaries', 'A1:0-9', 'B2:3-8', null],
])('archives that %s', async ([, one, other, second]) => {
  const archives = await Promise.all([one, other].map(archive));
  const scn = restorableScn(archives.map(({ epochs }) => epochs));
  expect(scn === 0 ? null : Math.floor((scn - archives[0].start) / 1_000_000)).toBe(second);
});
