/** The archive on MinIO. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import type { StoreAccess } from '../../src/archive/store/location.ts';
import { openObjectStore } from '../../src/archive/store/open.ts';
import { type Minio, startMinio } from '../../src/lab/minio.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import { createLockedBucket } from '../support/locked-bucket.ts';
import { endAll, notesOf, startSite, upTo, writeNotes } from '../support/lone-site.ts';
import { conformsAsObjectStore } from '../support/store-conformance.ts';
import { isPresent } from '../support/requirement.ts';

const runs = isPresent('the archive on MinIO', ['minio']);

describe.runIf(runs)('on MinIO', () => {
  let directory: string;
  let minio: Minio;
  const open = (location: string, variables = {}, access: StoreAccess = 'begin') =>
    openObjectStore(location, {
      clock: nodeClock,
      random: nodeRandom,
      variables,
      dataDirectory: null,
      access,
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

  test('as_of shows a versioned bucket as it was, under pages of later versions, and only reads', async () => {
    await createLockedBucket(minio, 'past');
    const store = await open(minio.location('past/site'));
    const write = (key: string, value: number) => store.put(key, Uint8Array.of(value, 7));
    for (const value of upTo(40)) await write('t/busy', value);
    for (const key of ['t/busy.more', 't/deleted', 't/gone', 't/gone.not', 'u']) await write(key, 1);
    await setTimeout(5);
    await store.delete('t/gone');
    await setTimeout(5);
    const asOf = `&as_of=${new Date().toISOString()}`;
    await setTimeout(5);
    for (const value of upTo(40)) await write('t/busy', 100 + value);
    for (const key of ['t/added', 't/gone']) await write(key, 2);
    await store.delete('t/deleted');

    const past = await open(minio.location('past/site') + asOf, {}, 'read');
    const values = await Promise.all(
      ['busy', 'deleted', 'gone', 'added', 'never'].map(name => past.get(`t/${name}`)),
    );
    expect(values.map(bytes => bytes?.[0])).toEqual([40, 1, undefined, undefined, undefined]);
    expect((await past.getRange('t/deleted', 1, 1))?.[0]).toBe(7);
    const keys = ['t/busy', 't/busy.more', 't/deleted', 't/gone.not'];
    expect(await past.list('')).toEqual([...keys, 'u']);
    for (const [index, after] of ['', ...keys].entries())
      expect(await past.list('t/', { after, max: 2 })).toEqual(keys.slice(index, index + 2));
    expect(await past.list('t/', { after: 't/c' })).toEqual(keys.slice(2));
    for (const change of [
      () => past.delete('u'),
      () => past.put('u', Uint8Array.of(1)),
      () => past.putIfAbsent('v', Uint8Array.of(1)),
      () => open(minio.location('past/site') + asOf),
    ])
      await expect(change()).rejects.toMatchObject({ code: 'OBS_ARCHIVE_READ_ONLY' });
    const plain = await open(minio.location('unversioned'));
    await expect(open(minio.location('unversioned') + asOf, {}, 'read')).rejects.toThrow('versioning');
    await expect(open(`${minio.location('past')}&as_of=2200-01-01T00:00Z`, {}, 'read')).rejects.toThrow(
      'future',
    );
    await Promise.all([store, past, plain].map(each => each.close()));
  });

  test('an encrypted archive in a versioned bucket with Object Lock is restored with its key, and purged', async () => {
    const plain = minio.location('versioned/orders');
    await createLockedBucket(minio, 'versioned');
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
