/** Records of the site's catalogue for tests. */
import type { TenantRecord } from '../../src/archive/catalogue/records.ts';

export const tenantRecordOf = (incarnation: string, fields: Partial<TenantRecord> = {}): TenantRecord => ({
  kind: 'tenant',
  incarnation,
  name: 'shop',
  site: 'a',
  epoch: 1,
  version: 1,
  periods: [{ from: 10, to: null }],
  drop: null,
  archives: ['file:///archive'],
  group: null,
  protection: null,
  jobs: [],
  parameters: {},
  ...fields,
});
