/** Every file that a person supplies is decoded strictly, and its reader says so when it is not UTF-8. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, describe, expect, test, vi } from 'vitest';
import { ArchiveKey } from '../../../src/archive/encryption.ts';
import { passwordFrom } from '../../../src/cli/command.ts';
import { readSecretFile } from '../../../src/cli/options/target.ts';
import { readClusterSecret } from '../../../src/cluster/cluster-secret.ts';
import { readSource } from '../../../src/server/config/file.ts';
import { readValue } from '../../../src/server/config/variables.ts';
import { readText } from '../../../src/server/joining/private-file.ts';
import { loadDump } from '../../../src/server/sqlite/sqlite-dump.ts';
import { endAll, temporaryDirectory } from '../../support/lone-site.ts';

const path = join(temporaryDirectory(), 'file');
const text = 'wälnut'.repeat(8);
afterAll(endAll);
afterEach(() => vi.unstubAllEnvs());

describe.each([
  ['a password', async () => passwordFrom({ passwordFile: path })],
  ['a token', async () => readSecretFile('--token-file', path)],
  ['a configuration', async () => readSource(path)],
  ['the file of a variable', async () => readValue(path)],
  ['a cluster secret', async () => readClusterSecret(path)],
  ['the secret of a machine that joins', () => readText(path)],
])('%s', (_, read) => {
  test.each(['', '\uFEFF'])('is read from UTF-8 that begins with %j', async mark => {
    writeFileSync(path, mark + text, { mode: 0o600 });
    expect(await read()).toBe(text);
  });

  test.each([
    ['Latin-1', Buffer.from(text, 'latin1')],
    ['UTF-16', Buffer.from(`\uFEFF${text}`, 'utf16le')],
    ['UTF-16 without a mark', Buffer.from('walnut'.repeat(8), 'utf16le')],
  ])('is refused in %s', async (_, bytes) => {
    writeFileSync(path, bytes, { mode: 0o600 });
    await expect(read()).rejects.toThrow('it is not UTF-8 text');
  });
});

test('an archive key in UTF-16 is refused for its encoding', async () => {
  writeFileSync(path, `\uFEFF${'ab'.repeat(32)}`, 'utf16le');
  await expect(ArchiveKey.read(path)).rejects.toThrow('it is not UTF-8 text');
});

test.each(['', '\uFEFF'])('a dump in UTF-16 that begins with %j is refused for its encoding', async mark => {
  writeFileSync(path, `${mark}CREATE TABLE t (n);`, 'utf16le');
  await expect(loadDump(path, ':memory:')).rejects.toThrow('it is not UTF-8 text; save it as UTF-8');
});

test('a password in the environment is refused if Node has replaced one of its bytes', () => {
  vi.stubEnv('OBSTANDBY_PASSWORD', 'w\uFFFDlnut');
  expect(() => passwordFrom({})).toThrow('OBSTANDBY_PASSWORD: its value is not UTF-8 text');
});
