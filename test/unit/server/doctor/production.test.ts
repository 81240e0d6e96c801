import { expect, test } from 'vitest';
import { parseConfig } from '../../../../src/server/config/server-config.ts';
import {
  gradeAutoFailover,
  gradeCertificates,
  gradeJobs,
  gradeServers,
  gradeSurvival,
  gradeSysPassword,
  gradeTls,
} from '../../../../src/server/doctor/production.ts';
import { failoverInfos } from '../../../support/failover-view.ts';

const config = (text: string) => parseConfig(`dataDirectory: d\n${text}`, '/etc/o');
const grades = verdicts =>
  [verdicts]
    .flat()
    .map(({ grade }) => grade)
    .join();

test.each([
  ['', 'ok'],
  ['sql: {host: 0.0.0.0, allowPlaintext: true}\nhttp: {host: 10.0.0.1}', 'warning,failed'],
  ['sql: {host: 0.0.0.0, tlsCertFile: c, tlsKeyFile: k}', 'ok'],
  ['sql: {host: 0.0.0.0, tlsCertFile: c, tlsKeyFile: k, allowPlaintext: true}', 'warning'],
  ['http: {host: 0.0.0.0, tlsCertFile: c, tlsKeyFile: k, allowPlaintext: true}', 'ok'],
  ['libsql: {host: 0.0.0.0}', 'ok'],
  ['libsql: {host: 0.0.0.0, port: 2890, allowPlaintext: true}', 'warning'],
  ['peer: {host: 10.0.0.1}', 'ok'],
  ['cluster: {host: 10.0.0.1, secretFile: s}', 'ok'],
])('tls: %j is %s', (text, expected) => {
  expect(grades(gradeTls(config(text)))).toBe(expected);
});

test.each([
  [-60, 30, 'ok'],
  [-80, 10, 'warning'],
  [-3, 3, 'ok'],
  [-90, -1, 'failed'],
  [1, 90, 'failed'],
])('a certificate from day %i to day %i is %s', (from, to, expected) => {
  const [day, listener] = [86_400_000, 'sql'];
  expect(
    grades(gradeCertificates([{ listener, from: new Date(from * day), to: new Date(to * day) }], 0)),
  ).toBe(expected);
});

test('what is unknown is never ok', () => {
  expect(grades([true, false, null, undefined].map(gradeSysPassword))).toBe('ok,warning,skipped,skipped');
  const reasons = ['no', 'unknown', 'yes'].map(verdict => ({
    verdict,
    reason: 'Why.',
    fix: 'Fix.',
    first: 'a',
    tenants: 3,
  }));
  expect(gradeSurvival({ verdict: 'no', reasons }, 'it')).toMatchObject([
    { grade: 'warning', detail: 'a and 2 more: Why.', fix: 'Fix.' },
    { grade: 'skipped' },
  ]);
  expect(grades(gradeSurvival(undefined, 'it'))).toBe('skipped');
});

test('servers must be up and alike', () => {
  const server = { address: 'a:1', status: 'ACTIVE', version: '0.3.0', leaseMs: 1200 };
  const others = [{}, { status: 'INACTIVE' }, { version: '0.1.0' }, { leaseMs: 1500 }];
  expect(grades(others.map(other => gradeServers({ servers: [server, { ...server, ...other }] })))).toBe(
    'ok,warning,warning,warning',
  );
});

test('jobs must be scheduled, running and successful', () => {
  const defaults = ['backup', 'retention', 'restore-test'].map(kind => ({
    kind,
    schedule: { when: '1d' },
    paused: false,
  }));
  const list = { queue: { problem: null }, defaults, jobs: [] };
  expect(grades(gradeJobs(list))).toBe('ok');
  const lacking = [
    { ...defaults[0], paused: true },
    { ...defaults[1], schedule: { when: 'off' } },
    defaults[2],
  ];
  expect(
    gradeJobs({ ...list, defaults: lacking, jobs: [{ tenant: 'a', kind: 'verify' }] }).map(
      ({ detail }) => detail,
    ),
  ).toEqual(['backup is paused', 'the site has no retention schedule', 'failed or overdue: verify of a']);
});

test.each([
  ['ready', 'ok'],
  ['observe-only', 'warning'],
  ['not-possible', 'warning'],
  ['no-lease', 'failed'],
])('automatic failover in state %s is graded %s', (state, grade) => {
  expect(gradeAutoFailover(failoverInfos[state]).grade).toBe(grade);
});
