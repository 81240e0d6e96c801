/**
 * Two real sites that nothing joins but a bucket on a real S3 server: the standby is made from it and
 * follows, the roles are changed over it, and when the new primary dies the other one goes on with what is
 * there.
 */
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { readCatalogue } from '../../src/archive/catalogue/objects.ts';
import { openObjectStore } from '../../src/archive/store/open.ts';
import { LocalSite } from '../../src/lab/local-site.ts';
import { pairSites } from '../../src/lab/paired-sites.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import { isPresent } from '../support/requirement.ts';
import { expectOnePrimary } from '../support/role-kill.ts';
import { anyS3Server, s3ServerPrograms, type S3ServerSettings, stopS3Server } from '../support/s3-server.ts';
import { infoOf, isWritable, query, tenant, withTwoSites } from '../support/two-sites.ts';
import { deadlineMs, until } from '../support/wait.ts';

const runs =
  process.env['S3_ENDPOINT'] !== undefined || isPresent('two sites and a real S3 server', s3ServerPrograms);
const writers = 4;

describe.runIf(runs)('over a bucket alone', () => {
  let directory: string;
  let settings: S3ServerSettings;

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'obs-s3-sites-'));
    settings = await anyS3Server(directory, 9_420);
  });
  afterAll(async () => {
    await stopS3Server(directory, true);
    await rm(directory, { recursive: true, force: true });
  });

  test('a standby follows, a switchover loses nothing, and a failover what was not archived', async () => {
    const options = {
      transport: 'archive',
      archiveUri: `s3://sites-${Date.now()}/shop?endpoint=${settings.endpoint}`,
      settings: { archive: { lagTargetMs: 100 } },
      environmentOf: () => ({
        AWS_ENDPOINT_URL_S3: settings.endpoint,
        AWS_ACCESS_KEY_ID: settings.accessKeyId,
        AWS_SECRET_ACCESS_KEY: settings.secretAccessKey,
      }),
    } as const;
    await withTwoSites(options, async sites => {
      const { a, b, ledger, sourceTo } = sites;
      ledger.start(writers);
      await ledger.nextAcknowledgement(deadlineMs);
      await a.api.call('switchover-to-standby', { name: tenant });
      await b.api.call('switchover-to-primary', { name: tenant });
      await a.api.call('standby-source', { name: tenant, source: sourceTo(b) });
      await expectOnePrimary(sites, b, a);

      await query(b, 'CREATE TABLE kept (id INT)');
      await until(
        'the new primary has archived the table, and the old one has it',
        () => query(a, 'SELECT /*+ READ_CONSISTENCY(WEAK) */ count(*) AS n FROM kept'),
        ([row]) => row?.['n'] === 0,
      );
      await b.kill();
      await a.api.call('failover', { name: tenant, maxLagMs: 600_000, overrides: ['primary'] });
      const certificate = await a.api.call('certificate', { name: tenant });
      expect(certificate).toMatchObject({ newEpoch: (await infoOf(a)).roleEpoch });
      expect(await isWritable(a)).toBe(true);
      await query(a, 'INSERT INTO kept VALUES (1)');
    });
  });

  test('a tenant comes back from an encrypted bucket at the paired site, and an erase leaves no object of it', async () => {
    const keyFile = join(directory, 'archive.key');
    await writeFile(keyFile, 'ab'.repeat(32));
    const keys = `access_id=${settings.accessKeyId}&access_key=${settings.secretAccessKey}&key_file=${keyFile}`;
    const dest = `s3://erase-${Date.now()}/site?endpoint=${settings.endpoint}&create=true&${keys}`;
    const [a, b] = ['a', 'b'].map(name => new LocalSite(name, join(directory, 'paired')));
    onTestFinished(async () => void (await Promise.all([a.kill(), b.kill()])));
    await Promise.all([a.start(), b.start()]);
    for (const { api } of [a, b]) await api.call('archive-default', { dest });
    const [name] = await pairSites(a, b, 1);
    const { incarnation } = await a.api.call('tenant-show', { name });
    await a.api.call('tenant-drop', { name, withStandbys: true });
    expect(await b.api.call('tenant-undrop', { name })).toEqual({ notes: [] });
    await until(
      'the erase is complete',
      async () => {
        await b.api.call('tenant-erase', { name, planOnly: false }).catch(() => {});
        return Promise.all([a, b].map(site => readdir(join(site.dataDirectory, 'tenants'))));
      },
      found => !/\d{4}/.test(found.join()),
    );
    const store = await openObjectStore(dest, {
      clock: nodeClock,
      random: nodeRandom,
      variables: {},
      dataDirectory: null,
      access: 'read',
    });
    onTestFinished(() => store.close());
    expect((await store.list('')).filter(key => key.includes(incarnation))).toEqual([]);
    expect((await readCatalogue(store))?.isErased(incarnation)).toBe(true);
  });
});
