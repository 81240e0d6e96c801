import { expect, test } from 'vitest';
import type { ArchiveHead } from '../../../../src/archive/chain/archive-head.ts';
import {
  chooseBackup,
  listBaseBackups,
  planRestore,
  readBackupFile,
  readRecord,
  type SnapshotSource,
  writeBaseBackup,
} from '../../../../src/archive/backup/base-backup.ts';
import { must } from '../../../../src/base/assert.ts';
import { type Lsn, roleEpoch, scn } from '../../../../src/base/scalars.ts';
import { ArchiveWorld, tenant } from '../../../sim/archive-scenario.ts';
import { MemoryClog } from '../../../support/memory-clog.ts';

const snapshotOf = (
  log: MemoryClog,
  file: Uint8Array,
  startIndex: number,
  minimumIndex: number,
): SnapshotSource => {
  const start = must(log.positions()[startIndex], 'a position');
  let at = 0;
  return {
    startLsn: start.lsn,
    startScn: start.scn,
    startChecksum: start.checksum,
    pageBytes: 4_096,
    next: () => {
      if (at >= file.length) return Promise.resolve(undefined);
      const piece = { position: at, bytes: file.subarray(at, at + 3_000) };
      at += piece.bytes.length;
      return Promise.resolve(piece);
    },
    finish: () => ({
      minimumLsn: must(log.positions()[minimumIndex], 'a position').lsn,
      fileBytes: file.length,
    }),
  };
};

async function withBackups(seed: number) {
  const world = new ArchiveWorld(seed);
  const log = new MemoryClog();
  const store = world.store('a');
  const archiver = world.archiver(log, store);
  archiver.start();
  world.write(log, 30);
  const file = world.random.bytes(20_000);
  const flushed: Lsn[] = [];
  const take = (startIndex: number, minimumIndex: number) =>
    world.time.until(
      writeBaseBackup({
        store,
        tenant,
        siteId: 'north',
        blockBytes: 16_777_216,
        snapshot: snapshotOf(log, file, startIndex, minimumIndex),
        log,
        archivedTo: async ({ lsn: to }) => {
          flushed.push(to);
          await archiver.flushTo(to, 10_000);
        },
        clock: world.time,
        random: world.random,
      }),
    );
  return {
    world,
    log,
    archiver,
    store,
    file,
    flushed,
    take,
    first: await take(5, 8),
    second: await take(15, 20),
  };
}

async function collect(parts: AsyncIterable<{ readonly bytes: Uint8Array }>): Promise<Uint8Array> {
  const all: Uint8Array[] = [];
  for await (const { bytes } of parts) all.push(bytes);
  return new Uint8Array(Buffer.concat(all));
}

test('a backup comes back byte for byte, with the log it needs already archived', async () => {
  const { world, log, store, file, flushed, first, second } = await withBackups(1);
  expect(flushed).toEqual([first.minimum.lsn, second.minimum.lsn]);
  expect(await world.time.until(listBaseBackups(store, tenant.incarnation))).toEqual([first, second]);
  const record = must(
    await world.time.until(readRecord(store, tenant.incarnation, second.backupId)),
    'a record',
  );
  expect(await world.time.until(collect(readBackupFile(store, record)))).toEqual(file);
  const positions = log.positions();
  expect([record.start, record.minimum]).toEqual([positions[15], positions[20]]);
  const { end } = await world.time.until(world.reader().head());
  expect(must(end, 'an end').lsn).toBeGreaterThanOrEqual(record.minimum.lsn);
});

test('a backup whose record was not put is none, and an altered or missing piece is refused', async () => {
  const { world, store, second } = await withBackups(2);
  const piece = must(second.pieces[0], 'a piece');
  const sound = must(world.medium.objects.get(piece.key), 'an object');
  world.medium.objects.set(
    piece.key,
    sound.map((byte, at) => (at === 9 ? byte ^ 1 : byte)),
  );
  await expect(world.time.until(collect(readBackupFile(store, second)))).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_CORRUPT',
  });
  world.medium.objects.delete(piece.key);
  await expect(world.time.until(collect(readBackupFile(store, second)))).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_OBJECT_MISSING',
  });
  const record = must(
    [...world.medium.objects.keys()].find(key => key.endsWith(`${second.backupId}/record`)),
    'a record',
  );
  world.medium.objects.delete(record);
  expect((await world.time.until(listBaseBackups(store, tenant.incarnation))).length).toBe(1);
  expect(await world.time.until(readRecord(store, tenant.incarnation, second.backupId))).toBeUndefined();
});

test('a restore starts from the newest backup that reaches its target', async () => {
  const { world, log, first, second } = await withBackups(3);
  const head = await world.time.until(world.reader().head());
  const plan = (until: number | null) =>
    planRestore([first, second], head, until === null ? null : scn(until));
  expect(plan(null)).toEqual({ kind: 'plan', backup: second });
  expect(plan(second.minimum.scn)).toEqual({ kind: 'plan', backup: second });
  expect(plan(second.minimum.scn - 1)).toEqual({ kind: 'plan', backup: first });
  // The log is archived from its first byte, so points before the first backup remain restorable.
  expect(plan(first.minimum.scn - 1)).toEqual({ kind: 'plan', backup: null });
  expect(planRestore([], head, null)).toEqual({ kind: 'plan', backup: null });
  const end = must(head.end, 'an end').scn;
  const beyond = { kind: 'impossible', backup: null, from: 0, to: end };
  expect(plan(end + 1)).toEqual(beyond);
  expect(planRestore([], head, scn(end + 1))).toEqual(beyond);
  // The log before the second backup has been deleted.
  const begin = must(log.positions()[12], 'a position');
  expect(planRestore([first, second], { begin, end: head.end }, first.minimum.scn)).toEqual({
    kind: 'impossible',
    backup: second,
    from: second.minimum.scn,
    to: end,
  });
  expect(planRestore([], { begin, end: head.end }, null)).toMatchObject({
    kind: 'impossible',
    from: null,
  });
});

test('a backup with log that a failover cut off is no choice, whether new log has passed it or not', async () => {
  const { world, log, archiver, store, first, second } = await withBackups(5);
  archiver.close();
  const choose = async (until: number | null, lost: Partial<Pick<ArchiveHead, 'begin'>> = {}) => {
    const reader = world.reader();
    const head = { ...(await world.time.until(reader.head())), ...lost };
    return world.time.until(chooseBackup(store, reader, head, until === null ? null : scn(until)));
  };
  expect(await choose(null)).toEqual(second);
  // The second backup starts before the fork point and completes after it.
  const cut = must(log.positions()[17], 'a position');
  const newLog = log.copyUpTo(cut.lsn, 2);
  const opening = { epoch: roleEpoch(2), siteId: 'south', operationId: 'failover', openedAt: cut };
  const newArchiver = world.archiver(newLog, world.store('south'), opening);
  newArchiver.start();
  await world.time.until(newArchiver.flushTo(cut.lsn, 10_000));
  expect(await choose(null)).toEqual(first);
  const { lsn: end } = world.write(newLog, 30);
  expect(end).toBeGreaterThan(second.minimum.lsn);
  await world.time.until(newArchiver.flushTo(end, 10_000));
  expect(await choose(null)).toEqual(first);
  expect(await choose(first.minimum.scn)).toEqual(first);
  expect(await choose(first.minimum.scn - 1)).toBe(null);
  const begin = must(log.positions()[3], 'a position');
  await expect(choose(first.minimum.scn - 1, { begin })).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_NOT_ENOUGH_LOG',
    details: { from: first.minimum.scn },
  });
});

test('what was archived before a gap is restored from the backups before it', async () => {
  const { world, log, archiver, store, take, first, second } = await withBackups(8);
  const last = await take(20, 30);
  await world.time.until(archiver.stop());
  const { end: gap } = log.state();
  expect(last.minimum).toEqual(gap);
  const next = world.write(log, 20);
  world.write(log, 20);
  log.recycle(next.lsn);
  const newArchiver = world.archiver(log, world.store('a'), { newRound: true });
  newArchiver.start();
  const { end } = log.state();
  await world.time.until(newArchiver.flushTo(end.lsn, 10_000));
  const reader = world.reader();
  const head = await world.time.until(reader.head());
  expect(head).toMatchObject({ begin: next, end, earlier: [{ begin: { lsn: 0 }, end: gap }] });
  const choose = (until: number | null) =>
    world.time.until(chooseBackup(store, reader, head, until === null ? null : scn(until)));
  expect(await choose(gap.scn)).toEqual(last);
  expect(await choose(gap.scn - 1)).toEqual(second);
  expect(await choose(first.minimum.scn)).toEqual(first);
  expect(await choose(first.minimum.scn - 1)).toBe(null);
  await expect(choose(gap.scn + 1)).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_NOT_ENOUGH_LOG',
    details: { from: log.positions().find(({ lsn: at }) => at > 0)?.scn, to: gap.scn },
  });
  for (const until of [next.scn, null])
    await expect(choose(until)).rejects.toMatchObject({ code: 'OBS_ARCHIVE_NO_BACKUP' });
  newArchiver.close();
});

test('a backup that is whole exactly at the end of the archive is a choice', async () => {
  const { world, store, take } = await withBackups(6);
  const last = await take(20, 30);
  const reader = world.reader();
  const head = await world.time.until(reader.head());
  expect(last.minimum).toEqual(head.end);
  expect(await world.time.until(chooseBackup(store, reader, head, null))).toEqual(last);
});

test('an archive that has lost the log after its last backup asks for a new one', async () => {
  const { world, log, store } = await withBackups(7);
  const reader = world.reader();
  const head = await world.time.until(reader.head());
  const begin = must(log.positions()[16], 'a position');
  await expect(world.time.until(chooseBackup(store, reader, { ...head, begin }, null))).rejects.toMatchObject(
    { code: 'OBS_ARCHIVE_NO_BACKUP' },
  );
});

test('a backup of a tenant that changed nothing for long is consistent where it starts', async () => {
  const { world, store, take } = await withBackups(4);
  const idle = await take(20, 10);
  expect(idle.minimum).toEqual(idle.start);
  expect((await world.time.until(listBaseBackups(store, tenant.incarnation))).at(-1)).toEqual(idle);
});
