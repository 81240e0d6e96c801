/**
 * Two real sites that nothing joins but a bucket on a real S3 server: the standby is made from it and follows, the roles are changed
 * over it, and when the new primary dies the other one goes on with what is there.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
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
      await a.api.call('failover', { name: tenant, maxLagMs: 600_000 });
      const certificate = await a.api.call('certificate', { name: tenant });
      expect(certificate).toMatchObject({ newEpoch: (await infoOf(a)).roleEpoch });
      expect(await isWritable(a)).toBe(true);
      await query(a, 'INSERT INTO kept VALUES (1)');
    });
  });
});
