import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { adoptAll, tenantSettings } from '../../../../src/cli/batch/adoption.ts';
import { linesText } from '../../../../src/cli/text/printable.ts';

afterEach(() => void vi.unstubAllEnvs());

test('adoption without a password says who can log in', () => {
  const notes = [];
  const context = { output: { note: text => notes.push(text) } };
  vi.stubEnv('OBSTANDBY_PASSWORD', 'secret');
  tenantSettings(context, {});
  expect(notes).toEqual([]);
  vi.stubEnv('OBSTANDBY_PASSWORD', undefined);
  tenantSettings(context, {});
  expect(notes).toEqual([
    expect.stringContaining('only root and the owner of the data directory can log in'),
  ]);
});

async function adoptShop(call) {
  const folder = mkdtempSync(join(tmpdir(), 'obstandby-adoption-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'shop.sql');
  writeFileSync(file, 'CREATE TABLE orders (item);');
  const api = {
    call,
    beginUpload: async () => ({ id: 'upload' }),
    uploadChunk: async () => {},
  };
  const output = { json: true, note: () => {}, result: vi.fn() };
  const files = [{ name: 'shop', file, relative: 'shop.sql' }];
  const exitCode = await adoptAll({ api, output }, files, {}, { ifExists: 'compare', parallel: 1 });
  return { exitCode, text: linesText(output.result.mock.calls[0][1]) };
}

test.each([
  [null, [], 'They have no backups.'],
  [null, [{ site: 'rome' }], 'To see whether they get backups'],
  ['s3://backups', [], 'Their first backups to s3://backups'],
])('the summary for the default archive %s and the pairings %j', async (defaultArchive, pairings, wanted) => {
  const { text } = await adoptShop(async operation =>
    operation === 'site-status' ? { defaultArchive, pairings } : [],
  );
  expect(text).toContain(wanted);
});

test('an adoption whose response was lost does not claim that nothing has changed', async () => {
  const { exitCode } = await adoptShop(async verb => {
    if (verb === 'tenant-adopt') throw new ObError('OBS_API_OUTCOME_UNKNOWN', { verb });
    return [];
  });
  expect(exitCode).toBe(5);
});
