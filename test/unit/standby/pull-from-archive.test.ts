/** A standby that pulls from an archive what its network source does not give, into a real log. */
import { afterEach, expect, test } from 'vitest';
import { openObjectStore } from '../../../src/archive/store/open.ts';
import { ArchiveReader } from '../../../src/archive/restore-reader.ts';
import { logStreamId } from '../../../src/base/scalars.ts';
import { nodeClock } from '../../../src/platform/clock.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import { StandbyArchiveSource } from '../../../src/standby/archive-source.ts';
import {
  append,
  closeSites,
  incarnation,
  logContent,
  networkTo,
  openLog,
  pullerInto,
  serve,
  temporaryDirectory,
  TextEngine,
  testTenant,
} from '../../support/peer-sites.ts';
import { appendAll, archiveOf, texts, untilStatus } from '../../support/pulling.ts';
import { realArchiver } from '../../support/real-archiver.ts';
import { until } from '../../support/wait.ts';

afterEach(closeSites);

test('recycled log comes from the archive, then the network goes on', async () => {
  const primary = await openLog({ blockBytes: 16_384, diskBytesMax: 65_536 });
  const library = await openLog({ mode: 'RAW_WRITE', blockBytes: 16_384 });
  const tenant = testTenant(primary);
  const { address } = await serve(tenant);
  const archiver = pullerInto(
    library,
    { network: networkTo(address, { site: 'archive' }), archive: null },
    null,
  );
  archiver.start();
  for (const row of texts(400)) {
    await append(primary, row.padEnd(200, '.'));
    if (row.endsWith('9')) {
      await archiver.caughtUpTo(primary.state().end.lsn, 10_000);
      await primary.advanceBase(primary.state().end.lsn);
    }
  }
  expect(primary.state().beginLsn).toBeGreaterThan(0);
  await archiver.close();

  const log = await openLog({ mode: 'RAW_WRITE', blockBytes: 16_384 });
  const alone = pullerInto(log, { network: networkTo(address), archive: null }, null);
  alone.start();
  await untilStatus(alone, status => status.status === 'SOURCE HAS A GAP');
  expect(alone.status().lag.transport.bytes).toBe(primary.state().end.lsn);
  await alone.close();

  const engine = new TextEngine();
  const archive = archiveOf(library);
  const puller = pullerInto(log, { network: networkTo(address), archive }, engine);
  puller.start();
  await puller.caughtUpTo(library.state().end.lsn, 10_000);
  await untilStatus(puller, status => status.transport === 'network');
  await append(primary, 'after');
  await puller.caughtUpTo(primary.state().end.lsn, 10_000);
  expect(archive.reads).toBeGreaterThan(0);
  expect(log.state().end).toEqual(primary.state().end);
  expect(engine.texts.length).toBe(401);
});

test('a source that is away is replaced by its archive until it is back', async () => {
  const primary = await openLog();
  await appendAll(primary, texts(50));
  const tenant = testTenant(primary);
  const first = await serve(tenant);
  await first.server.stop();
  const log = await openLog({ mode: 'RAW_WRITE' });
  const puller = pullerInto(
    log,
    { network: networkTo(first.address), archive: archiveOf(primary) },
    new TextEngine(),
  );
  puller.start();
  await untilStatus(puller, status => status.transport === 'archive');
  expect(puller.status()).toMatchObject({
    status: 'NORMAL',
    comment: expect.stringContaining('from the archive'),
  });
  await puller.caughtUpTo(primary.state().end.lsn, 10_000);
  await serve(tenant, { address: first.address });
  await untilStatus(puller, status => status.transport === 'network');
  await append(primary, 'again');
  await puller.caughtUpTo(primary.state().end.lsn, 10_000);
});

test('an archive that is no source any more is not read, though a read of it waited for its turn', async () => {
  const primary = await openLog();
  await append(primary, 'x');
  const { promise: answered, resolve: answer } = Promise.withResolvers<void>();
  const archive = archiveOf(primary);
  const read = archive.read.bind(archive);
  archive.read = async (from, bytesMax) => {
    const found = await read(from, bytesMax);
    await answered;
    return found;
  };
  const failures: unknown[] = [];
  const log = await openLog({ mode: 'RAW_WRITE' });
  const puller = pullerInto(log, { network: null, archive }, null, {
    onFatal: error => failures.push(error),
  });
  puller.start();
  await until(() => expect(archive.reads).toBe(1));
  await puller.stop();
  // Asks again while the first answer is on its way.
  puller.start();
  const changed = puller.setSources({ network: null, archive: null });
  answer();
  await changed;
  expect(failures).toEqual([]);
  expect(archive.reads).toBe(1);
  expect(log.state().end.lsn).toBe(0);
  const { address } = await serve(testTenant(primary));
  await puller.setSources({ network: networkTo(address), archive: null });
  await puller.caughtUpTo(primary.state().end.lsn, 10_000);
});

test('a real archive in a directory brings a standby up, and again to where the network goes on', async () => {
  const primary = await openLog();
  const store = (access: 'read' | 'begin') =>
    openObjectStore(`file://${directory}`, {
      clock: nodeClock,
      random: nodeRandom,
      variables: {},
      dataDirectory: null,
      access,
    });
  const directory = temporaryDirectory();
  const media = await store('begin');
  const archiver = realArchiver({
    log: primary,
    store: media,
    tenant: { name: 'shop', incarnation, stream: logStreamId(1001) },
    siteId: 'paris-1',
  });
  archiver.start();
  await appendAll(primary, texts(300));
  await archiver.flushTo(primary.state().end.lsn, 10_000);
  const log = await openLog({ mode: 'RAW_WRITE' });
  const engine = new TextEngine();
  const readable = await store('read');
  const puller = pullerInto(
    log,
    {
      network: null,
      archive: new StandbyArchiveSource({
        reader: new ArchiveReader({ store: readable, clock: nodeClock, identity: { incarnation } }),
        store: readable,
        clock: nodeClock,
      }),
    },
    engine,
  );
  puller.start();
  await puller.caughtUpTo(primary.state().end.lsn, 10_000);
  expect(puller.status()).toMatchObject({ status: 'NORMAL', transport: 'archive' });
  await appendAll(primary, ['later']);
  const { address } = await serve(testTenant(primary));
  await puller.setSources({ network: networkTo(address), archive: null });
  await puller.caughtUpTo(primary.state().end.lsn, 10_000);
  expect(engine.texts).toEqual([...texts(300), 'later']);
  expect((await logContent(log)).equals(await logContent(primary))).toBe(true);
  await archiver.stop();
  await media.close();
});
