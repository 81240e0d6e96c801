/** The bounded wait for a standby, and the check for servers of an earlier release. */
import { expect, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { MemberReleases } from '../../../src/replica/leader/member-releases.ts';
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
    releases: new MemberReleases({ cluster: null, self: 'n1' }, 'shop'),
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

test('a server is not relied on while it is silent or runs an earlier release', async () => {
  let refusal = new ObError('OBS_NODE_UNREACHABLE', { node: 'n2', address: 'h:1', why: 'it is down' });
  const request = () => (refusal === null ? Promise.resolve({}) : Promise.reject(refusal));
  const cluster = { links: { request }, replicasOf: () => ['n1', 'n2'], endpointsOf: () => null };
  const releases = new MemberReleases({ cluster, self: 'n1' }, 'shop');
  expect(await releases.check()).toContain('n2 does not respond');
  refusal = new ObError('OBS_NODE_BAD_REQUEST', { what: 'unknown operation' });
  expect(await releases.check()).toContain('n2 runs a release without');
  refusal = null;
  expect(await releases.check()).toBeNull();
});
