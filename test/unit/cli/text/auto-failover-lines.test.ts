import { expect, test } from 'vitest';
import { leaseAlarm, summarizeAutoFailover } from '../../../../src/api/status/auto-failover-summary.ts';
import { autoFailoverStates } from '../../../../src/api/status/failover-verdict.ts';
import { autoFailoverLines } from '../../../../src/cli/text/auto-failover-lines.ts';
import { down, failoverInfo, failoverInfos, failoverPlan, staying } from '../../../support/failover-view.ts';

const lines = info => autoFailoverLines(summarizeAutoFailover(info));

test('a site without automatic failover has no line about it', () => {
  expect([autoFailoverLines(undefined), leaseAlarm(undefined, [{}])]).toEqual([[], null]);
});

test('a ready site says what a failover would promote, and what it would leave', () => {
  const stay = 'abcdef'.split('').map(name => staying(name));
  expect(lines(failoverInfo({}, failoverPlan([0, 0, 2_000], stay)))).toEqual([
    'Automatic failover: ready for 3 of 9 tenants',
    '  An automatic failover could happen now, but would leave out 6 tenants.',
    '  If rome is lost, oslo promotes 2 tenants without loss, 1 tenant with a bounded loss.',
    '  Not promoted at oslo: a, b, c, d, e and 1 more (it is in maximum performance).',
    '  Observer obs:2889, threshold 30 s.',
  ]);
});

test.each(autoFailoverStates)('state %s', state => {
  const summary = summarizeAutoFailover(failoverInfos[state]);
  expect(summary.state).toBe(state);
  expect(summary.steps.length === 0).toBe(['ready', 'observe-only', 'manual'].includes(state));
  expect(/is lost, oslo promotes/.test(autoFailoverLines(summary).join())).toBe(state === 'ready');
  expect(leaseAlarm(summary, [])).toEqual(
    ['no-lease', 'replaced'].includes(state)
      ? {
          headline: expect.stringContaining('acknowledge no writes'),
          step: expect.stringContaining('Restore'),
        }
      : null,
  );
});

test('observe-only mode stops no primary, so it raises no alarm without a lease', () => {
  const summary = summarizeAutoFailover(
    failoverInfo({ observer: down, peer: down, settings: { observeOnly: true } }),
  );
  expect(summary.state).toBe('observe-only');
  expect(leaseAlarm(summary, [])).toBeNull();
});

test('primaries without the lease raise the alarm, whatever the root service says', () => {
  for (const summary of [undefined, summarizeAutoFailover(failoverInfos.ready)])
    expect(leaseAlarm(summary, [{ lacksLease: true }, {}]).headline).toMatch(/ for 1 tenant:/);
});

test('a site whose primary has just fallen silent does not deny the failover that is about to happen', () => {
  expect(lines(failoverInfo({ peer: down })).slice(0, 3)).toEqual([
    'Automatic failover: pending',
    '  rome does not respond. If it is lost, this site takes over by itself.',
    '  If rome is lost, oslo promotes at most 1 tenant without loss: oslo cannot see which tenants rome has degraded since they were last connected; those would stay.',
  ]);
  for (const options of [{ peer: down, state: { phase: 'ending' } }, { observer: down }])
    expect(lines(failoverInfo(options)).join()).toMatch(
      /No automatic failover could happen now\.,  Observer/,
    );
});
