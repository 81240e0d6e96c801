/** The archive on MinIO. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CreateBucketCommand, PutObjectLockConfigurationCommand, S3Client } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { openObjectStore } from '../../src/archive/store/open.ts';
import { type Minio, startMinio } from '../../src/lab/minio.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import { endAll, notesOf, startSite, upTo, writeNotes } from '../support/lone-site.ts';
import { conformsAsObjectStore } from '../support/store-conformance.ts';
import { isPresent } from '../support/requirement.ts';

const runs = isPresent('the archive on MinIO', ['minio']);

describe.runIf(runs)('on MinIO', () => {
  let directory: string;
  let minio: Minio;
  const open = (location: string, variables = {}) =>
    openObjectStore(location, {
      clock: nodeClock,
      random: nodeRandom,
      variables,
      dataDirectory: null,
      access: 'begin',
    });

  beforeAll(async () => {
    vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
    directory = mkdtempSync(join(tmpdir(), 'obs-minio-'));
    minio = await startMinio(directory);
  });
  afterAll(async () => {
    await endAll();
    await minio.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  conformsAsObjectStore('a MinIO bucket', () => open(minio.location('conformance/a')));

  test('the credentials file is read again when the store refuses its key', async () => {
    const file = join(directory, 'credentials');
    const { accessKeyId, secretAccessKey } = minio.credentials;
    const write = (secret: string) =>
      writeFileSync(
        file,
        `[default]\naws_access_key_id = ${accessKeyId}\naws_secret_access_key = ${secret}\n`,
      );
    vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', file);
    vi.stubEnv('AWS_PROFILE', 'default');
    const opened = () => open('s3://rotated/a?create=true', { AWS_ENDPOINT_URL_S3: minio.endpoint });
    write('an-old-secret');
    await expect(opened()).rejects.toThrow('SignatureDoesNotMatch');
    write(secretAccessKey);
    await (await opened()).close();
  });

  test('an encrypted archive in a versioned bucket with Object Lock is restored with its key, and purged', async () => {
    const plain = minio.location('versioned/orders');
    const { endpoint, credentials } = minio;
    const client = new S3Client({ endpoint, credentials, region: 'us-east-1', forcePathStyle: true });
    await client.send(new CreateBucketCommand({ Bucket: 'versioned', ObjectLockEnabledForBucket: true }));
    const Rule = { DefaultRetention: { Mode: 'COMPLIANCE', Days: 1 } } as const;
    await client.send(
      new PutObjectLockConfigurationCommand({
        Bucket: 'versioned',
        ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule },
      }),
    );
    client.destroy();
    writeFileSync(join(directory, 'key'), 'ab'.repeat(32));
    const from = `${plain}&key_file=${directory}/key`;
    const site = await startSite({ tenants: ['orders'] });
    const name = 'orders';
    await site.api.call('archive-dest', { name, dest: `LOCATION=${from}` });
    await site.api.call('archive-start', { name });
    await writeNotes(site, name, 5);
    await site.api.call('backup', { name });
    expect(await site.api.call('archive-purge', { name, keepMs: 1, planOnly: false })).toMatchObject({
      keepsVersions: true,
    });
    await expect(site.api.call('restore', { name: 'copy', from: plain })).rejects.toMatchObject({
      code: 'OBS_ARCHIVE_KEY_MISMATCH',
    });
    await site.api.call('restore', { name: 'copy', from });
    expect(await notesOf(site, 'copy')).toEqual(upTo(5));
  });
});
