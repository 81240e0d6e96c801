import { expect, test } from 'vitest';
import { lsn, wallMicros } from '../../../../src/base/scalars.ts';
import { lagText } from '../../../../src/cli/text/lag-text.ts';
import { tenantInfo } from '../../../support/tenant-info.ts';

const standby = (seconds: number | null, bytes: number | null) => {
  const stage = { seconds, bytes };
  return tenantInfo({
    role: 'STANDBY',
    standby: {
      source: null,
      transport: null,
      syncStatus: 'NORMAL',
      comment: '',
      lag: { transport: stage, flush: stage, apply: stage, datumTime: null },
    },
  });
};

test('the lag of a standby is its age in a unit that a person reads, or unknown', () => {
  expect(lagText(standby(0.012, 100))).toBe('12 ms, 100 B');
  expect(lagText(standby(0, 0))).toBe('0 ms, 0 B');
  // The source is silent, and may have written any amount.
  expect(lagText(standby(21.34, 0))).toBe('21.3 s, ? B');
  expect(lagText(standby(5_400, 0))).toBe('90.0 min, ? B');
  expect(lagText(standby(36_000, 0))).toBe('10.0 h, ? B');
  expect(lagText(standby(null, null))).toBe('unknown');
  expect(lagText(tenantInfo({ role: 'STANDBY' }))).toBe('unknown');
});

test('a primary tells how far its standbys are, and which of them do not pull', () => {
  const follower = { address: '', site: 'oslo', ackedLsn: lsn(4_000), ackedTime: wallMicros(1) };
  const followers = [
    { ...follower, connected: true },
    { ...follower, connected: false },
  ];
  expect(lagText(tenantInfo({ followers }))).toBe('standby lag: 96 B, 96 B (disconnected)');
});
