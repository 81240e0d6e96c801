/** Closed SCNs in the pull core: recovery targets and archives in a quiet period. */
import { expect, test } from 'vitest';
import { closedBefore } from '../../../src/standby/closed-scn.ts';
import { MemoryClog } from '../../support/memory-clog.ts';
import { Bench, wall } from '../../support/puller-bench.ts';

const hour = 3_600_000_000;
const log = new MemoryClog();
const origin = log.state().end;
const [first, second] = [hour, 2 * hour].map(at => log.append('redo', Uint8Array.of(1), at));
log.commit();

test('a log is closed up to just before its next entry', async () => {
  expect(closedBefore(await log.read(first.lsn, 1_000))).toBe(second.scn - 1);
  expect(closedBefore(await log.read(second.lsn, 1_000))).toBe(second.scn);
});

test('a standby that stops between two distant commits is current as of its target', async () => {
  const bench = new Bench({ recoveryUntil: 1.5 * hour });
  bench.step({ kind: 'start', end: origin });
  bench.stream();
  bench.chunk(0, await log.read(0, 1_000));
  expect(bench.core.closed(origin).scn).toBe(first.scn - 1);
  bench.flush();
  expect(bench.core.view()).toMatchObject({ status: 'RESTORE SUSPEND', flushed: first });
  expect(bench.core.closed(first).scn).toBe(1.5 * hour);
});

test('a restarted standby is current as of its stored contact, if it has that log', () => {
  for (const end of [origin, first]) {
    const bench = new Bench({ sourceEnd: { lsn: first.lsn, scn: 1.5 * hour, wall, epoch: 1 } });
    bench.step({ kind: 'start', end });
    expect(bench.core.closed(end).scn).toBe(end === first ? 1.5 * hour : 0);
  }
});

test('a watched archive is not polled, and its statements move the contact without being stored', () => {
  const bench = new Bench({ sources: { addresses: 0, archive: true } });
  bench.step({ kind: 'start', end: first });
  bench.step({ kind: 'archive-end', read: bench.last('read-archive').read, wall, isWatched: true });
  expect(bench.wakeAt).toBeNull();
  const end = { lsn: first.lsn, scn: 1.5 * hour };
  expect(bench.step({ kind: 'archive-closed', end, epoch: 1, wall: 3 * hour })).toEqual([]);
  expect(bench.core.view().sourceEnd).toMatchObject({ ...end, wall: end.scn });
  expect(bench.core.closed(first)).toEqual(end);
  expect(bench.step({ kind: 'archive-changed' })).toMatchObject([{ kind: 'read-archive', from: first }]);
});

/** An archive standby whose write of `first` reported a failure, although the log has it. */
async function afterFailedWrite() {
  const bench = new Bench({ sources: { addresses: 0, archive: true } });
  bench.step({ kind: 'start', end: origin });
  const chunk = await log.read(0, 1);
  const { read } = bench.last('read-archive');
  bench.step({ kind: 'archive-chunk', read, chunk, archivedEnd: first, epoch: 1, wall });
  const problem = { code: 'OBS_PEER_FAILED', message: 'no lease', begin: null };
  bench.step({ kind: 'write-failed', end: first, problem });
  bench.now = bench.wakeAt;
  bench.step({ kind: 'wake' });
  bench.step({ kind: 'archive-end', read: bench.last('read-archive').read, wall, isWatched: true });
  return bench;
}

test('a standby with a failed write polls its archive, because the driver ends the watch', async () => {
  const bench = await afterFailedWrite();
  expect(bench.core.view().transport).toBeNull();
  bench.now += 1_000;
  expect(bench.step({ kind: 'wake' })).toContainEqual(expect.objectContaining({ kind: 'read-archive' }));
});

test('a failed write is no longer reported once the idle source has nothing more to write', async () => {
  const bench = await afterFailedWrite();
  bench.step({ kind: 'archive-closed', end: { lsn: first.lsn, scn: 1.5 * hour }, epoch: 1, wall });
  expect(bench.core.view()).toMatchObject({ status: 'NORMAL', transport: 'archive' });
});
