/** Rules of the archive as the observer that the simulator's faults rarely reach. */
import { expect, test } from 'vitest';
import { ArchiveObserverCore } from '../../../src/role/observer/archive-core.ts';

const enrolment = { id: 'pair', sites: [{ id: 'a' }, { id: 'b' }], thresholdMs: 3_000 };
const renewal = {
  enrolment: 'pair',
  site: 'a',
  generation: 1,
  isEnforced: true,
  revokes: false,
  waivers: [],
};

test.each([
  ['was starting', { enforcing: ['b'], revocation: null }],
  ['had revoked the other', { enforcing: ['a', 'b'], revocation: { by: 'a', generation: 0 } }],
])('a site that %s lists itself as a reader when it begins to need a grantor', (_, state) => {
  const core = new ArchiveObserverCore(enrolment, 'a', 0);
  core.add(0, { format: 2, state: { enrolment, isEnded: false, ...state }, waivers: [], readers: [] }, 0);
  expect(core.nextEntry(renewal, 60_000)).toMatchObject({
    state: { revocation: null, enforcing: expect.arrayContaining(['a', 'b']) },
    readers: ['a'],
  });
});
