/** A simulated archive with a running archiver and base backups. */
import { type SnapshotSource, writeBaseBackup } from '../../src/archive/backup/base-backup.ts';
import { type PurgeOptions, purgeArchive } from '../../src/archive/purge.ts';
import { must } from '../../src/base/assert.ts';
import type { LogPosition } from '../../src/base/log-access.ts';
import type { Scn } from '../../src/base/scalars.ts';
import { ArchiveWorld, tenant, ownObjects } from '../sim/archive-scenario.ts';
import { MemoryClog } from './memory-clog.ts';

export const file = new Uint8Array(5_000).fill(7);

function snapshotAt(start: LogPosition, minimum: LogPosition): SnapshotSource {
  let isRead = false;
  return {
    startLsn: start.lsn,
    startScn: start.scn,
    startChecksum: start.checksum,
    pageBytes: 512,
    next: () => {
      const piece = isRead ? undefined : { position: 0, bytes: file };
      isRead = true;
      return Promise.resolve(piece);
    },
    finish: () => ({ minimumLsn: minimum.lsn, fileBytes: file.length }),
  };
}

/** Three backups among much log, archived in many small segments. They are inline only at a billed store. */
export async function archived(seed: number, isBilled = false) {
  const world = new ArchiveWorld(seed);
  const log = new MemoryClog();
  const store = Object.assign(world.store('north'), { traits: { isBilled } });
  const archiver = world.archiver(log, store, isBilled ? {} : ownObjects);
  archiver.start();
  const write = async (): Promise<LogPosition> => {
    const end = world.write(log, 2);
    await world.time.until(archiver.flushTo(end.lsn, 10_000));
    await world.time.run(1_000);
    return end;
  };
  const take = async () => {
    const start = await write();
    const snapshot = snapshotAt(start, await write());
    return world.time.until(
      writeBaseBackup({
        store,
        tenant,
        siteId: 'north',
        blockBytes: 16_777_216,
        snapshot,
        log,
        archivedTo: ({ lsn: to }) => archiver.flushTo(to, 10_000),
        clock: world.time,
        random: world.random,
      }),
    );
  };
  const backups = [];
  for (let turn = 0; turn < 3; turn += 1) {
    for (let n = 0; n < 5; n += 1) await write();
    backups.push(await take());
  }
  for (let n = 0; n < 5; n += 1) await write();
  const purge = (windowStart: Scn, options: Partial<PurgeOptions> = {}) =>
    world.time.until(
      purgeArchive({
        store: world.store('operator'),
        tenant,
        siteId: 'north',
        windowStart,
        neededFrom: null,
        planOnly: false,
        clock: world.time,
        random: world.random,
        ...options,
      }),
    );
  const [first, second, third] = backups;
  return {
    world,
    log,
    archiver,
    write,
    take,
    purge,
    first: must(first, 'a backup'),
    second: must(second, 'a backup'),
    third: must(third, 'a backup'),
  };
}
