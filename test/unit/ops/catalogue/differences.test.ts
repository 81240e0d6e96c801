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
