/** Faults and restarts under stretched leases are in `test/sim/leases`. */
import { expect, test } from 'vitest';
import { leaseMsMax } from '../../../src/base/limits.ts';
import { monoMs, nodeId, wallMicros } from '../../../src/base/scalars.ts';
import { decodeServerLease, type LeaseHeartbeat } from '../../../src/codec/server-lease-message.ts';
import { LeaseRequests } from '../../../src/palf/lease.ts';
import { ServerLeaseGrantor } from '../../../src/palf/server-lease-grantor.ts';

const ofRelease030 = {
  kind: 'heartbeat',
  boot: 'a',
  session: 0,
  sentAt: 0,
  leaseMs: 1_200,
  stamp: null,
  first: 0,
  orders: [],
  acknowledged: 0,
};
const heartbeat = decodeServerLease(Buffer.from(JSON.stringify(ofRelease030))) as LeaseHeartbeat;

test('a server stretches a lease on request, up to its ceiling, and never shortens it', () => {
  const grantor = new ServerLeaseGrantor('b', heartbeat);
  const grant = (now: number, stretchMs: number, mayStretch: boolean) => {
    const asked = { ...heartbeat, stretchMs };
    grantor.step({ kind: 'heartbeat', heartbeat: asked, wall: wallMicros(0), mayStretch }, monoMs(now));
    const [effect] = grantor.step({ kind: 'grant' }, monoMs(now));
    return [effect?.kind === 'send' && effect.message.stretchMs, grantor.until];
  };
  expect(grant(0, heartbeat.stretchMs, true)).toEqual([0, 1_200]);
  expect(grant(100, 3_600, false)).toEqual([0, 1_300]);
  expect(grant(200, 3_600, true)).toEqual([leaseMsMax - 1_200, 200 + leaseMsMax]);
  expect(grant(300, 0, true)).toEqual([0, 200 + leaseMsMax]);
});

test('a response counts with the stretch that its own request had', () => {
  const requests = new LeaseRequests();
  const voter = nodeId('b');
  requests.note(monoMs(0), new Map());
  requests.note(monoMs(0), new Map([[voter, 1_000]]));
  requests.note(monoMs(300), new Map([[voter, 2_000]]));
  requests.note(monoMs(600), new Map([[nodeId('c'), 2_500]]));
  expect([0, 300, 600].map(at => requests.stretchMs(voter, monoMs(at)))).toEqual([0, 2_000, 0]);
});
