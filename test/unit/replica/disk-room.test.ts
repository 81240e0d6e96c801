import { expect, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { lackOfRoom } from '../../../src/replica/disk-room.ts';

const condition = { wall: 0, step: null, shortage: null };
const responses = {
  room: async () => ({ ...condition, freeBytes: 1e12 }),
  full: async () => ({ ...condition, freeBytes: 0 }),
  old: async () => condition,
  down: () => Promise.reject(new ObError('OBS_ROLE_STOPPED', { tenant: 'orders' })),
  hung: () => new Promise(() => {}),
};

/** The first server is the one that asks. */
function ask(servers: string) {
  const states = servers.split(' ');
  const host = {
    self: 0,
    clock: { after: () => ({ cancel() {} }) },
    disk: { freeBytes: async () => (await responses[states[0]]()).freeBytes },
    cluster: {
      endpointsOf: node => ({ cluster: `db${node}:2882` }),
      links: { request: node => responses[states[node]]() },
    },
  };
  return lackOfRoom(host, [...states.keys()]);
}

test.for(['room', 'room room full', 'full room room', 'room room hung', 'room old old'])(
  'a switchover may go to: %s',
  async servers => expect(await ask(servers)).toBeNull(),
);

test.for([
  ['full', 'db0'],
  ['room full', 'db1'],
  ['room full full', 'db1:2882 has .* free, server db2'],
  ['room down full', 'db2'],
])('a switchover is refused at: %s', async ([servers, named]) => {
  expect(await ask(servers)).toMatchObject({
    code: 'OBS_LOG_DISK_FULL',
    message: expect.stringMatching(`full: server ${named}`),
  });
});
