import { expect, test } from 'vitest';
import { settingDifferences } from '../../../../src/ops/catalogue/differences.ts';
import { tenantRecordOf } from '../../../support/catalogue-records.ts';

test.each([
  [[30, 365], '365ms'],
  [[30, null], 'DURATION'],
])('the next step for one of the windows %j shortens no other', (windows, keep) => {
  const entries = windows.map(keepMs => ({
    record: tenantRecordOf('x', { window: { keepMs } }),
    origin: null,
    isHeld: true,
  }));
  const store = { entries, copies: [], site: () => ({ jobs: [], config: { 'jobs.retentionMs': 14 } }) };
  const steps = settingDifferences({ store, siteId: 'b', pairings: [] }).map(({ nextStep }) => nextStep);
  expect(steps.map(step => step.split('--keep ')[1])).toEqual([keep, keep]);
});

test("a previous primary's token is missed here, unless it is that of an invited proxy", () => {
  const token = name => ({ record: { kind: 'token', name, hash: name, site: 'a', isRevoked: false } });
  const site = id => ({ kind: 'site', site: id, name: id, jobs: [], config: { 'jobs.retentionMs': 14 } });
  const store = {
    entries: [
      { record: tenantRecordOf('x'), origin: null, isHeld: true, previous: { origin: 'a' } },
      { record: site('a'), origin: 'a' },
      token('deploy'),
      token('proxy-2fe09024'),
    ],
    copies: [],
    copiesOf: () => [],
    entry: () => undefined,
    site,
    isProxyToken: name => name === 'proxy-2fe09024',
  };
  const findings = settingDifferences({ store, siteId: 'b', pairings: [{ site: 'a', id: 'a' }] });
  expect(findings.map(({ problem }) => problem)).toEqual([expect.stringMatching(/API tokens deploy$/)]);
});
