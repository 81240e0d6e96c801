/** Many tenants whose archives come back at once: how much of their log is in hand together. */
import { expect, test } from 'vitest';
import { segmentTargetBytes } from '../../../../src/archive/limits.ts';
import { ChunkBudget } from '../../../../src/archive/archiver/chunk-budget.ts';
import { ArchiveWorld, tenant, ownObjects } from '../../../sim/archive-scenario.ts';
import { MemoryClog } from '../../../support/memory-clog.ts';

test('archivers with much to send take turns, and all of them get theirs', async () => {
  const world = new ArchiveWorld(71);
  const budget = new ChunkBudget(segmentTargetBytes);
  const read = new Set<MemoryClog>();
  const stored = () => world.medium.history.filter(key => key.includes('/round-')).length;
  let most = 0;
  class CountedLog extends MemoryClog {
    override read(...parameters: Parameters<MemoryClog['read']>): ReturnType<MemoryClog['read']> {
      read.add(this);
      most = Math.max(most, read.size - stored());
      return super.read(...parameters);
    }
  }
  const archivers = Array.from({ length: 6 }, (_, index) => {
    const log = new CountedLog();
    // Two fit at once, three do not.
    while (log.state().maxLsn < segmentTargetBytes * 0.4)
      log.append('redo', new Uint8Array(60_000), world.time.wall());
    log.commit();
    const own = { ...tenant, incarnation: `tenant-${index}` };
    const archiver = world.archiver(log, world.store(`${index}`), { budget, tenant: own, ...ownObjects });
    archiver.start();
    return { archiver, end: log.state().end.lsn };
  });
  const isDone = () => archivers.every(({ archiver, end }) => archiver.archivedLsn === end);
  // Large chunks are compressed by other threads, outside of virtual time.
  while (!isDone()) {
    await world.time.run(1);
    await new Promise(setImmediate);
  }
  expect(most).toBe(2);
  for (const { archiver } of archivers) archiver.close();
  expect(budget.claim(segmentTargetBytes).granted).toBe(null);
});

test('who gives up waiting is passed over', async () => {
  const budget = new ChunkBudget(10);
  const first = budget.claim(8);
  const [second, third] = [budget.claim(5), budget.claim(2)];
  expect([first.granted, second.granted, third.granted].map(granted => granted === null)).toEqual([
    true,
    false,
    false,
  ]);
  second.release();
  await third.granted;
  first.release();
  first.release();
  expect(budget.claim(8).granted).toBe(null);
  expect(budget.claim(1).granted).not.toBe(null);
});
