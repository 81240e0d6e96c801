import { expect, test } from 'vitest';
import type { SiteRecord, TenantRecord } from '../../../../src/archive/catalogue/records.ts';
import {
  editedWindow,
  keptMs,
  type Primary,
  primaryWindow,
} from '../../../../src/ops/catalogue/window-core.ts';
import { tenantRecordOf } from '../../../support/catalogue-records.ts';

const scheduled = (keepMs: number): TenantRecord['jobs'] => [
  { kind: 'retention', paused: false, schedule: { when: '1d', timeZone: 'UTC', jitterMs: 0, keepMs } },
];

/** Without `retentionMs`, this is a record of release 0.4.0. */
const siteOf = (retentionMs?: number, jobs: SiteRecord['jobs'] = []): SiteRecord => ({
  kind: 'site',
  site: 'a',
  name: 'a',
  version: 1,
  jobs,
  parameters: {},
  ...(retentionMs !== undefined && { config: { 'jobs.retentionMs': retentionMs } }),
});

/** What site b, which is set to 14, keeps of a tenant with this record. */
function keptAtB(
  record: Partial<TenantRecord>,
  a: SiteRecord,
  primary: Partial<Primary> = {},
): number | null {
  const known = tenantRecordOf('x', { site: 'a', ...record });
  const facts = { known, site: 'b', epoch: 2, jobs: [], isHeld: false, partner: 'a', ...primary };
  return keptMs(
    primaryWindow(facts, id => ({ a, b: siteOf(14) })[id]),
    14,
  );
}

test.each<[string, Partial<TenantRecord>, SiteRecord, number | null]>([
  ['a longer window', { window: { keepMs: 365 } }, siteOf(14), 365],
  ['a shorter window', { window: { keepMs: 7 } }, siteOf(7), 14],
  ['a window that the last site had extended', { window: { keepMs: 7, siteKeepMs: 90 } }, siteOf(90), 90],
  ['no window', { window: { keepMs: null } }, siteOf(0), null],
  ['the record of a site on 0.4.0', {}, siteOf(), null],
  ['the record of a site that was upgraded since', {}, siteOf(365), 365],
  ["the site's schedule under 0.4.0", {}, siteOf(undefined, scheduled(60)), 60],
  ['its own schedule under 0.4.0', { jobs: scheduled(30) }, siteOf(undefined, scheduled(60)), 30],
])('a tenant arrives with %s', (_, record, a, kept) => {
  expect(keptAtB(record, a)).toBe(kept);
});

test('a tenant that changed sites under 0.4.0 gets its window once the other site is upgraded', () => {
  const held = { isHeld: true };
  expect([
    keptAtB({ site: 'b' }, siteOf(), held),
    keptAtB({ site: 'b', window: { keepMs: 0, awaits: 'a' } }, siteOf(365), held),
    keptAtB({ site: 'b' }, siteOf(), { ...held, epoch: 1 }),
    keptAtB({ site: 'b' }, siteOf(), { ...held, partner: undefined }),
  ]).toEqual([null, 365, 14, 14]);
});

test.each([
  [14, 7, { keepMs: 7 }],
  [14, 30, { keepMs: 365 }],
  [14, 0, { keepMs: null }],
  [0, 30, { keepMs: 30 }],
  [14, 14, undefined],
  [undefined, 14, undefined],
])('an edit from %s to %s turns a window of 365 into %j', (from, to, window) => {
  const record = tenantRecordOf('x', { window: { keepMs: 365 } });
  expect(editedWindow(record, siteOf(from), siteOf(to))).toEqual(window);
  expect(editedWindow(record, siteOf(from), siteOf(to, scheduled(1)))).toBeUndefined();
});
