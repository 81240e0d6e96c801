/**
 * A full disk under a real server: writes are refused by a row of the catalogue, or the server ends in order.
 * What was acknowledged before, during and after it is there, and with room again writes go on.
 *
 * The disk is a small file system in memory, which takes the right to mount.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Connection } from 'mysql2/promise';
import { afterEach, expect, test } from 'vitest';
import { catalogue } from '../../src/base/catalogue.ts';
import type { CatalogueRow } from '../../src/base/error-kind.ts';
import type { LocalSite } from '../../src/lab/local-site.ts';
import {
  atEnd,
  connect,
  createTenant,
  endAll,
  infoOf,
  newSite,
  notesOf,
  tenantDirectory,
} from '../support/lone-site.ts';
import { canMount, fillDisk, mountSmallDisk } from '../support/small-disk.ts';
import { until } from '../support/wait.ts';

afterEach(endAll);

const mounts = await canMount();
const diskBytes = 24 * 1_048_576;
const knownNumbers = new Set(
  Object.values(catalogue as Readonly<Record<string, CatalogueRow>>).flatMap(row => row.mysql?.number ?? []),
);

/** A site whose data directory is a disk of its own. */
async function siteOnSmallDisk(settings: Record<string, object>): Promise<LocalSite> {
  const site = newSite({ settings });
  mountSmallDisk(site.dataDirectory, diskBytes);
  atEnd(() => site.kill());
  // A disk has files of its own; these tests give it back with the mount.
  await site.start();
  await createTenant(site, 'orders');
  return site;
}

/** Takes every byte that is left; the result gives them back. */
const fill = (site: LocalSite): (() => void) => fillDisk(join(site.dataDirectory, 'tenants'));

/** Only a write that waits for free space takes this long. */
const patienceMs = 5_000;

/** Writes one row after the other; what was acknowledged is noted, however late. */
class Writer {
  readonly acknowledged: number[] = [];
  /** What the server answered to the others. */
  readonly refusals: { errno: number | undefined; message: string }[] = [];
  /** The connection closed without a response. */
  isCutOff = false;
  /** Resolves when the last write was answered, or its connection cut. */
  settled: Promise<void> = Promise.resolve();
  #next = 1;
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** `waits`: it was not answered yet, as a commit that the log took and has no room for. */
  async write(bytes: number): Promise<'done' | 'refused' | 'waits'> {
    const answered = this.#insert(bytes);
    this.settled = answered.then(() => undefined);
    const { promise: patience, resolve } = Promise.withResolvers<'waits'>();
    const timer = setTimeout(resolve, patienceMs, 'waits');
    const outcome = await Promise.race([answered, patience]);
    clearTimeout(timer);
    return outcome;
  }

  async #insert(bytes: number): Promise<'done' | 'refused'> {
    const n = this.#next;
    this.#next += 1;
    try {
      await this.#connection.execute('INSERT INTO note VALUES (?, ?)', [n, 'x'.repeat(bytes)]);
      this.acknowledged.push(n);
      return 'done';
    } catch (error) {
      const { errno, message, fatal } = error as { errno?: number; message: string; fatal?: boolean };
      if (fatal === true) this.isCutOff = true;
      else this.refusals.push({ errno, message });
      return 'refused';
    }
  }
}

async function writerAt(site: LocalSite): Promise<Writer> {
  const connection = await connect(site, 'orders');
  await connection.query('CREATE TABLE IF NOT EXISTS note (n INTEGER PRIMARY KEY, text LONGTEXT NOT NULL)');
  return new Writer(connection);
}

/** The server is there and said what is wrong, or ended over an error that it named. */
async function expectOrderly(site: LocalSite, writer: Writer): Promise<void> {
  for (const { errno, message } of writer.refusals) expect(knownNumbers, message).toContain(errno);
  if (!writer.isCutOff) return;
  // A client may hear of the end before this process does.
  await until(
    'the server that cut its client off has ended',
    async () => site.isRunning,
    running => !running,
  );
  const last = readFileSync(join(site.directory, 'server.log'), 'utf8').trim().split('\n').at(-1) ?? '';
  expect(JSON.parse(last)).toMatchObject({ msg: 'fatal error; the server is exiting', kind: 'disk' });
}

/** With room again: every acknowledged row is there, none that was refused for certain, and writes go on. */
async function expectRecovered(site: LocalSite, writer: Writer, release: () => void): Promise<void> {
  release();
  if (!site.isRunning) await site.start();
  await until('writes go on', async () =>
    (await connect(site, 'orders')).query("REPLACE INTO note VALUES (0, 'recovered')"),
  );
  await writer.settled;
  const rows = new Set(await notesOf(site, 'orders'));
  expect(writer.acknowledged.filter(n => !rows.has(n))).toEqual([]);
  await site.kill();
  await site.start();
  const again = new Set(await notesOf(site, 'orders'));
  expect(writer.acknowledged.filter(n => !again.has(n))).toEqual([]);
}

test.runIf(mounts)('a disk that fills up under writes loses nothing that was acknowledged', async () => {
  const site = await siteOnSmallDisk({
    log: { blockBytes: 1_048_576, diskBytesMax: 268_435_456 },
    tenant: { checkpointWalBytes: 1_048_576, checkpointIntervalMs: 500 },
  });
  const writer = await writerAt(site);
  for (let row = 0; row < 50; row += 1) expect(await writer.write(2_000)).toBe('done');
  const release = fill(site);
  let outcome: 'done' | 'refused' | 'waits' = 'done';
  for (let row = 0; row < 3_000 && outcome !== 'waits' && writer.refusals.length < 20; row += 1) {
    if (writer.isCutOff) break;
    outcome = await writer.write(20_000);
  }
  expect(outcome, 'the disk was full').not.toBe('done');
  if (outcome === 'waits')
    expect((await infoOf(site, 'orders')).writesRefused).toMatch(/the (log )?disk is full/);
  await expectOrderly(site, writer);
  await expectRecovered(site, writer, release);
});

test.runIf(mounts)(
  'on a disk with little room a tenant that rests keeps no log that nobody needs',
  async () => {
    const site = await siteOnSmallDisk({
      log: { blockBytes: 1_048_576, diskBytesMax: 268_435_456 },
      tenant: { checkpointWalBytes: 1_048_576, checkpointIntervalMs: 500 },
    });
    const blocks = () =>
      readdirSync(tenantDirectory(site), { recursive: true, encoding: 'utf8' }).filter(path =>
        path.endsWith('.clog'),
      );
    const writer = await writerAt(site);
    // Half of the disk, with the database and its WAL: a checkpoint needs room.
    for (let row = 0; row < 4; row += 1) expect(await writer.write(1_000_000)).toBe('done');
    await until(
      'the log is recycled',
      async () => blocks().length,
      count => count <= 2,
    );
    expect(await writer.write(1)).toBe('done');
  },
);

test.runIf(mounts)('a server that starts on a full disk starts, or says that it is full', async () => {
  const site = await siteOnSmallDisk({ log: { blockBytes: 1_048_576, diskBytesMax: 268_435_456 } });
  const writer = await writerAt(site);
  for (let row = 0; row < 50; row += 1) expect(await writer.write(2_000)).toBe('done');
  await site.kill();
  const release = fill(site);
  const started = await site.start().then(
    () => 'started',
    (error: unknown) => error as Error,
  );
  if (typeof started === 'object') {
    expect(started).toMatchObject({ kind: 'disk', hint: expect.stringContaining('free space') as string });
    await site.stop();
  }
  await expectRecovered(site, writer, release);
});
