import { expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { SiteSightings } from '../../../../src/replica/sites/site-sightings.ts';
import { VirtualTime } from '../../../support/sim/virtual-time.ts';

test("the root service's signs are dated by the clock of the server that asks", async () => {
  const root = new SiteSightings({ now: () => 900_000 });
  root.heard('a', 'observer', 899_700);
  root.heard('c', 'pairing');
  const server = new SiteSightings({ now: () => 5_000 }, async (_, { site }) => root.report(site));
  expect(await server.of('a')).toMatchObject([{ channel: 'observer', heardAt: 4_700 }]);
});

test('a root service of an earlier release leaves the local signs', async () => {
  const server = new SiteSightings({ now: () => 7 }, () =>
    Promise.reject(new ObError('OBS_NODE_BAD_REQUEST')),
  );
  server.heard('a', 'login');
  expect(await server.of('a')).toMatchObject([{ channel: 'login', heardAt: 7 }]);
});

test('the tenants of a site share the watch of its archive until one shows a later SCN', () => {
  let now = 1;
  const server = new SiteSightings({ now: () => now });
  server.archiveUnchangedSince('a', 'bucket', 50, 1);
  now = 2;
  expect([40, 50, 40, 51].map(scn => server.archiveUnchangedSince('a', 'bucket', scn, 1))).toEqual([
    2, 1, 1, 2,
  ]);
  now = 3;
  expect(server.archiveUnchangedSince('c', 'bucket', 40, 1)).toBe(3);
});

test('tenants dial a silent site once a second between them, and all do once it responds', async () => {
  const time = new VirtualTime();
  const sightings = new SiteSightings(time);
  const dials = [];
  for (const isUp of [false, false, true]) {
    let count = 0;
    const dial = async () => {
      count += 1;
      if (!isUp) throw new ObError('OBS_PEER_UNREACHABLE', { address: 'rome:1', why: 'ECONNREFUSED' });
    };
    for (let tenant = 0; tenant < 10; tenant += 1) await sightings.redial('rome:1', dial).catch(() => {});
    dials.push(count);
    await time.run(1_000);
  }
  expect(dials).toEqual([1, 1, 10]);
});
