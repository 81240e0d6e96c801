import { expect, test } from 'vitest';
import { settledTenants } from '../../../src/cli/settled-tenants.ts';
import { unknownLag } from '../../../src/standby/sync-status.ts';
import { tenantInfo } from '../../support/tenant-info.ts';

const [here, away] = [tenantInfo({ name: 'here' }), tenantInfo({ name: 'away', settling: true })];

test('tenants without a leader are waited for', async () => {
  const answers = [[away], [here, away], [here]];
  expect(await settledTenants(() => Promise.resolve(answers.shift() ?? []), 30_000)).toEqual([here]);
});

test('an old primary that still asks where the histories parted is waited for', async () => {
  const asks = tenantInfo({
    name: 'here',
    nextStep: 'Wait: site b has to tell where its history left this one.',
  });
  const answers = [[asks], [here]];
  expect(await settledTenants(() => Promise.resolve(answers.shift() ?? []), 30_000)).toEqual([here]);
});

test('a tenant that needs a person is not waited for', async () => {
  const fenced = tenantInfo({
    name: 'here',
    nextStep: 'Its log holds 3 transactions that the primary has not',
    standby: { source: null, transport: null, syncStatus: 'NOT AVAILABLE', comment: '', lag: unknownLag },
  });
  const answers = [[fenced], [here]];
  expect(await settledTenants(() => Promise.resolve(answers.shift() ?? []), 30_000)).toEqual([fenced]);
});

test('the root service is waited for, also on a server without tenants', async () => {
  const answers = [false, false, true];
  await settledTenants(
    async () => [],
    30_000,
    async () => answers.shift(),
  );
  expect(answers).toEqual([]);
});

test('when the time is over they are shown as they are', async () => {
  expect(await settledTenants(() => Promise.resolve([here, away]), 0)).toEqual([here, away]);
});

const archived = (state, differences = {}) =>
  tenantInfo({
    archive: {
      dest: 'file:///a',
      state,
      roundId: 0,
      pieceId: 0,
      checkpointScn: 0,
      archivedLsn: null,
      comment: '',
    },
    ...differences,
  });

test('a primary whose archiver is starting is waited for, so that it is not called unprotected', async () => {
  const answers = ['PREPARE', 'BEGINNING', 'DOING'].map(state => [archived(state)]);
  expect(await settledTenants(async () => answers.shift(), 30_000)).toEqual([archived('DOING')]);
});

test.each([
  ['has failed', archived('INTERRUPTED')],
  ['belongs to a standby', archived('PREPARE', { role: 'STANDBY' })],
  ['belongs to a cold tenant', archived('PREPARE', { cold: true })],
  ['belongs to a primary that refuses writes', archived('PREPARE', { writesRefused: 'fenced' })],
])('an archiver that %s is not waited for', async (_, tenant) => {
  const answers = [[tenant], [here]];
  expect(await settledTenants(async () => answers.shift(), 30_000)).toEqual([tenant]);
});
