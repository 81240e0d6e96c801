import { expect, onTestFinished, test, vi } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { forEachTenant, reportOutcomes, showProgress } from '../../../../src/cli/batch/batch.ts';
import { linesText } from '../../../../src/cli/text/printable.ts';

test('an action on many tenants sees the real role of a dormant one', async () => {
  let info = { name: 'shop', role: 'STANDBY', roleEpoch: 0, dormant: 'unopened' };
  const call = async operation => {
    if (operation === 'certificate') info = { name: 'shop', role: 'PRIMARY', roleEpoch: 1 };
    if (operation === 'tenant-list-missing') return [];
    return operation === 'tenant-list' ? [info] : info;
  };
  const context = { api: { call }, output: { json: true, result: () => {} } };
  const roles = [];
  await forEachTenant(context, { pattern: '*', parallel: 1 }, async ({ role }) => {
    roles.push(role);
    return { state: 'done', detail: '' };
  });
  expect(roles).toEqual(['PRIMARY']);
});

test('the progress bar fits on one line of the terminal, so that the next one replaces it', () => {
  const written = [];
  const stderr = { isTTY: true, columns: 80, write: text => written.push(text) };
  const spy = vi.spyOn(process, 'stderr', 'get').mockReturnValue(stderr);
  onTestFinished(() => spy.mockRestore());
  showProgress({ json: false }, 1, 200, 'x'.repeat(63));
  // A terminal without a size reports 0.
  stderr.columns = 0;
  showProgress({ json: false }, 1, 200, 'shop');
  const [long, short] = written.map(text => text.replace('\r\u001b[K', ''));
  expect(long).toHaveLength(79);
  expect(short).toMatch(/] 1\/200 shop$/);
});

test('a terminal gets every kind of outcome of 1,000 tenants in a few lines, and a pipe gets all', () => {
  const outcomes = Array.from({ length: 1000 }, (_, n) => ({
    tenant: `t${n}`,
    state: 'done',
    ms: n,
    detail: `t${n} is primary at LSN ${n}`,
  }));
  outcomes[500].detail = 'lost 3 transactions';
  for (const outcome of outcomes.slice(900)) outcome.state = 'incomplete';
  const print = isBrief => {
    let printed;
    const code = reportOutcomes(
      { isBrief, result: (json, text) => (printed = { json, text: linesText(text) }) },
      outcomes,
    );
    return { ...printed, code, rows: printed.text.match(/^t\d+/gm) };
  };
  const [brief, whole] = [print(true), print(false)];
  expect(whole.rows).toHaveLength(1000);
  expect(brief.rows.slice(0, 5)).toEqual(['t0', 't1', 't2', 't500', 't900']);
  expect(brief.text).toContain('976 more like these, of which 80 need attention');
  expect([brief.json, brief.code]).toEqual([whole.json, whole.code]);
});

/** Runs an action on all tenants of a site whose nth listing is `listing(n)`. */
async function runOnGrowingSite(listing) {
  let [listings, result] = [0, undefined];
  const call = async operation => (operation === 'tenant-list' ? listing(listings++) : []);
  const output = { json: true, result: value => (result = value) };
  const action = async (_tenant, isNew) => ({ state: 'done', detail: isNew ? 'new' : 'old' });
  const exitCode = await forEachTenant({ api: { call }, output }, { pattern: 't*', parallel: 1 }, action);
  return [
    exitCode,
    ...result.tenants.map(({ tenant, state, detail }) => `${tenant} ${state === 'done' ? detail : state}`),
  ];
}

test('a command on many tenants waits for one that is being created, and takes it on', async () => {
  const listing = n => [
    { name: 't0' },
    ...(n > 0 ? [{ name: 'other' }, { name: 't1', status: n > 1 ? 'NORMAL' : 'CREATING' }] : []),
  ];
  expect(await runOnGrowingSite(listing)).toEqual([0, 't0 old', 't1 new']);
});

test('it names the tenants that keep coming, and exits with 4', async () => {
  const listing = n => Array.from({ length: n + 1 }, (_, index) => ({ name: `t${index}` }));
  expect(await runOnGrowingSite(listing)).toEqual([
    4,
    't0 old',
    't1 new',
    't2 new',
    't3 new',
    't4 incomplete',
  ]);
});

test('it reports what it has done if the last listing fails', async () => {
  const refusal = new ObError('OBS_API_UNREACHABLE', { url: 'http://server', why: 'ECONNREFUSED' });
  const listing = n => (n === 0 ? [{ name: 't0' }] : Promise.reject(refusal));
  expect(await runOnGrowingSite(listing)).toEqual([4, 't0 old', '(new tenants) failed']);
});
