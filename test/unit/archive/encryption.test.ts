import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { ensureFormat, findTenant } from '../../../src/archive/archive-format.ts';
import { dumpArchiveObject } from '../../../src/archive/dump.ts';
import { ArchiveKey, encryptedStore } from '../../../src/archive/encryption.ts';
import { openObjectStore } from '../../../src/archive/store/open.ts';
import { verifyArchive } from '../../../src/archive/verify.ts';
import { logStreamId, roleEpoch } from '../../../src/base/scalars.ts';
import { nodeClock } from '../../../src/platform/clock.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import { MemoryClog } from '../../support/memory-clog.ts';
import { realArchiver } from '../../support/real-archiver.ts';

const root = mkdtempSync(join(tmpdir(), 'obstandby-encryption-'));
const tenant = { name: 't', incarnation: 'one', stream: logStreamId(1001) };
const secret = Buffer.from(nodeRandom.bytes(2_000));
const open = (keyFile: string | null, directory = 'archive') =>
  openObjectStore(`file://${root}/${directory}?create=true${keyFile ? `&key_file=${root}/${keyFile}` : ''}`, {
    clock: nodeClock,
    random: nodeRandom,
    variables: {},
    dataDirectory: null,
    access: 'begin',
  });
let segment: string;

beforeAll(async () => {
  writeFileSync(join(root, 'key'), `${'ab'.repeat(32)}\n`);
  writeFileSync(join(root, 'other'), Buffer.alloc(32, 1).toString('base64'));
  writeFileSync(join(root, 'password'), 'hunter2');
  const log = new MemoryClog();
  const store = await open('key');
  const archiver = realArchiver({
    log,
    store,
    tenant,
    epoch: roleEpoch(1),
    siteId: 'a',
    operationId: 'a',
    inlineBytesMax: 0,
  });
  archiver.start();
  log.append('redo', secret, Date.now() * 1_000);
  await archiver.flushTo(log.commit().lsn, 60_000);
  await archiver.stop();
  const names = readdirSync(root, { recursive: true, encoding: 'utf8' });
  segment = join(root, names.find(name => /stream-1001.\d/.test(name)) ?? 'no segment');
});
afterAll(() => rmSync(root, { recursive: true, force: true, maxRetries: 5 }));

test('only the key reads the data, and an altered object is damage', async () => {
  const stored = readFileSync(segment);
  expect(stored.includes(secret.subarray(100, 132))).toBe(false);
  expect(dumpArchiveObject(stored)).toMatchObject({ kind: 'encrypted' });
  expect(dumpArchiveObject(stored, await ArchiveKey.read(join(root, 'key')))).toMatchObject({
    kind: 'segment',
  });
  const store = await open('key');
  expect(await verifyArchive(store, tenant)).toMatchObject({ segments: 1, problems: [] });
  writeFileSync(segment, stored.subarray(0, -1));
  expect((await verifyArchive(store, tenant)).problems).toEqual([
    expect.stringContaining('decryption failed'),
  ]);
});

test('the hash of the plain bytes is not passed on with the encrypted ones', async () => {
  const store = await open(null, 'hashes');
  const put = vi.spyOn(store, 'put');
  const key = 'tenant-one/round-000001/segment';
  await encryptedStore(store, await ArchiveKey.read(join(root, 'key'))).put(key, secret, 'ab'.repeat(32));
  expect(put.mock.calls).toEqual([[key, expect.any(Uint8Array)]]);
});

test.each(['other', null])('readers and writers with the key file %s are refused', async keyFile => {
  const store = await open(keyFile);
  await expect(findTenant(store, {})).rejects.toMatchObject({ code: 'OBS_ARCHIVE_KEY_MISMATCH' });
  await expect(ensureFormat(store, tenant)).rejects.toMatchObject({ code: 'OBS_ARCHIVE_KEY_MISMATCH' });
});

test('only an encrypted archive has the format version that earlier releases refuse', async () => {
  await ensureFormat(await open(null, 'plain'), tenant);
  const versionIn = (directory: string) =>
    JSON.parse(readFileSync(join(root, directory, 'tenant-one/format'), 'utf8')).version;
  expect([versionIn('plain'), versionIn('archive')]).toEqual([1, 2]);
  await expect(ensureFormat(await open('key', 'plain'), tenant)).rejects.toThrow('is not encrypted');
});

test.each(['password', 'absent'])('the key file %s is refused without being quoted', async keyFile => {
  await expect(open(keyFile)).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_KEY_FILE',
    message: expect.not.stringContaining('hunter2'),
  });
});
