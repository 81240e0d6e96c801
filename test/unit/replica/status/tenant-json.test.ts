import { expect, test } from 'vitest';
import { advisesWaiting, awaitsRevocation } from '../../../../src/api/status/advice.ts';
import { isLed, knowsRole, stateOf } from '../../../../src/api/status/tenant-state.ts';
import { leaseWaitStep } from '../../../../src/base/catalogue/failover.ts';
import { coldState, storedInfo } from '../../../../src/replica/cold/report.ts';
import { tenantJson } from '../../../../src/replica/status/tenant-json.ts';
import { tenantInfo } from '../../../support/tenant-info.ts';

const { nextStep: _step, failure: _failure, placement: _placement, ...report } = tenantInfo();
const { tenantId, name, incarnation, createTime, status } = report;
const tenant = { tenantId, name, incarnation, createTime, status };
const failure = { code: 'OBS_LOG_CORRUPT', kind: 'corrupt', message: 'damaged', hint: 'Repair it.' };
const advice = { code: 'servers-unreachable', text: 'Start them.' };

test.for([
  { kind: 'leading', report, advice: null },
  { kind: 'cold', report: { ...report, cold: true }, advice: null },
  { kind: 'following', report, advice: null },
  { kind: 'following', report: { ...report, cold: true }, advice: null },
  { kind: 'dormant', tenant, role: null },
  { kind: 'dormant', tenant, role: { role: 'PRIMARY', switchoverStatus: 'NORMAL' } },
  { kind: 'failed', tenant, role: null, failure },
  { kind: 'failed', tenant, role: { role: 'PRIMARY', roleEpoch: 3 }, failure },
  { kind: 'unreachable', tenant, why: 'down', advice },
])('the JSON of a tenant that is $kind has every released field, and shows that state', state => {
  const info = JSON.parse(JSON.stringify(tenantJson(state)));
  expect(Object.keys(info)).toEqual(expect.arrayContaining(Object.keys(tenantInfo())));
  expect(stateOf(info)).toBe(state.kind);
  expect(isLed(info)).toBe(['leading', 'cold'].includes(state.kind));
  expect(knowsRole(info)).toBe(isLed(info) || state.role?.roleEpoch !== undefined);
});

test('the code of advice decides, and the wording only for a server that sends no code', () => {
  const reported = (code, text) => tenantJson({ kind: 'leading', report, advice: { code, text } });
  expect(advisesWaiting(reported('wait-for-pairing', 'The archive is starting.'))).toBe(true);
  expect(advisesWaiting(reported('damaged', 'Wait for a new disk.'))).toBe(false);
  expect(advisesWaiting({ nextStep: 'Wait: a role change is in progress.' })).toBe(true);
  expect(awaitsRevocation(reported('wait-for-revocation', 'The lease is running out.'))).toBe(true);
  expect(awaitsRevocation({ nextStep: leaseWaitStep })).toBe(true);
});

test('a cold replica stores only the fields that earlier releases keep current', () => {
  expect(storedInfo({ kind: 'leading', report, advice })).toEqual(tenantInfo({ nextStep: advice.text }));
});

test('a tenant that cooled while its log stream waited for a turn is no longer reported as dormant', () => {
  const standing = {
    entry: { role: 'PRIMARY', epoch: 1, peer: null, archive: null },
    head: { scn: 0, archives: {}, contacts: {} },
    forecast: { site: null, archive: null },
  };
  const { report } = coldState(tenantInfo({ dormant: 'unelected' }), standing, 0);
  expect(report.cold).toBe(true);
  expect(report).not.toHaveProperty('dormant');
});

test.for([
  ['root@shop', true],
  [`reader:${'1'.repeat(16)}${`:${'2'.repeat(32)}`.repeat(2)}@shop`, false],
] as const)('a cold standby that logs in as %s is advised a failover: %s', ([user, isAdvised]) => {
  const standing = {
    entry: { role: 'STANDBY', epoch: 1, peer: 'a', time: 0 },
    head: { contacts: {} },
    isHeard: false,
  };
  const stored = tenantInfo({ role: 'STANDBY', standby: { source: `SERVICE=a:1 USER=${user}` } });
  expect(coldState(stored, standing, 0).advice.text.includes('failover')).toBe(isAdvised);
});
