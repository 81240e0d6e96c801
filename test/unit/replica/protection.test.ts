/** The bounded wait for a standby. */
import { expect, test, vi } from 'vitest';
import { PrimaryProtection } from '../../../src/replica/leader/primary-protection.ts';
import { protectionOf } from '../../../src/role/protection/record.ts';
import { newStandbyRow } from '../../../src/role/row.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { ungrantedLease } from '../../support/host-defaults.ts';

const standby = { site: 'b', tenant: 'shop' };

function protectedPrimary() {
  const blank = newStandbyRow({ tenant: 'shop', incarnation: 'one', site: 'a' }, 1, []);
  const protection = { ...protectionOf(blank), mode: 'maximum-protection', standby };
  const row = { ...blank, role: 'PRIMARY', protection };
  const clock = new ManualClock();
  const hold = new PrimaryProtection({
    host: {
      clock,
      siteLease: ungrantedLease(clock, expect.unreachable),
      random: { uuid: () => 'leader' },
      onFatal: error => expect.unreachable(String(error)),
    },
    log: { state: () => ({ end: { lsn: 100, scn: 1 } }), holdsLease: () => true },
    role: { view: () => ({ row }), command: () => new Promise(() => {}) },
  });
  hold.observe(row);
  const release = vi.fn();
  hold.hold(100, { release });
  return { clock, hold, release };
}

test('only the chosen standby releases a reply, and only with all of its log', () => {
  const { hold, release } = protectedPrimary();
  hold.acked({ site: 'c', tenant: 'shop' }, { lsn: 100, scn: 1 });
  hold.acked(standby, { lsn: 99, scn: 1 });
  expect(release).not.toHaveBeenCalled();
  hold.acked(standby, { lsn: 100, scn: 1 });
  expect(release).toHaveBeenCalledExactlyOnceWith();
});

test('a reply that the standby never confirms fails with an unknown outcome', () => {
  const { clock, release } = protectedPrimary();
  clock.advance(29_000);
  expect(release).not.toHaveBeenCalled();
  clock.advance(2_000);
  expect(release.mock.calls).toMatchObject([[{ code: 'OBS_PROTECTION_STANDBY_TIMEOUT', kind: 'unknown' }]]);
});

test('a commit that outlives its leadership is not acknowledged unconfirmed', () => {
  const { hold, release } = protectedPrimary();
  hold.close();
  hold.hold(200, { release });
  const unknown = [{ code: 'OBS_TENANT_OUTCOME_UNKNOWN' }];
  expect(release.mock.calls).toMatchObject([unknown, unknown]);
});
