import { expect, onTestFinished, test, vi } from 'vitest';
import { forEachTenant, reportOutcomes, showProgress } from '../../../../src/cli/batch/batch.ts';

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
    const code = reportOutcomes({ isBrief, result: (json, text) => (printed = { json, text }) }, outcomes);
    return { ...printed, code, rows: printed.text.match(/^t\d+/gm) };
  };
  const [brief, whole] = [print(true), print(false)];
  expect(whole.rows).toHaveLength(1000);
  expect(brief.rows.slice(0, 5)).toEqual(['t0', 't1', 't2', 't500', 't900']);
  expect(brief.text).toContain('976 more like these, of which 80 need attention');
  expect([brief.json, brief.code]).toEqual([whole.json, whole.code]);
});
