import { expect, test } from 'vitest';
import { roleActionsAt } from '../../../../src/api/status/role-actions.ts';
import { tenantInfo } from '../../../support/tenant-info.ts';

const standby = (more = {}) => ({
  role: 'STANDBY',
  standby: { source: 'SERVICE=b:1', transport: 'network', syncStatus: 'NORMAL', ...more },
});
const inArchive = { source: 'LOCATION=file:///archive', transport: 'archive' };
const follows = (isCurrent: boolean) => ({
  archiveStandbys: [{ id: 's2', isCurrent, ready: [tenantInfo().incarnation], unready: [] }],
});

test.each([
  ['a primary', [], {}, {}],
  ['a standby', ['switchover', 'failover'], standby(), {}],
  ['a standby of a silent primary', ['failover'], standby({ syncStatus: 'CHECK NETWORK' }), {}],
  [
    'a standby whose pair has lost its bucket',
    ['failover'],
    standby(),
    { autoFailover: { usesArchive: true, observerFault: 'refused' } },
  ],
  ['a fenced primary', ['reinstate'], { ...standby(), fenced: true }, {}],
  ['a diverged standby', ['reinstate', 'failover'], standby({ syncStatus: 'STANDBY LOG NOT MATCH' }), {}],
  ['a primary that is followed through the archive', ['to-standby'], {}, follows(true)],
  ['a primary whose follower has stopped reporting', [], {}, follows(false)],
  ['a standby that follows the archive', ['failover'], standby(inArchive), {}],
  [
    'a standby that has read a seal',
    ['to-primary'],
    standby({ ...inArchive, primaryLife: { isSealed: true } }),
    {},
  ],
  ['a sealed primary', ['rollback'], { ...standby(inArchive), nextStepCode: 'role-change-unfinished' }, {}],
  ['an interrupted promotion', ['resume'], { ...standby(), switchoverStatus: 'SWITCHING TO PRIMARY' }, {}],
  [
    'a running promotion',
    [],
    { ...standby(), switchoverStatus: 'SWITCHING TO PRIMARY', nextStepCode: 'wait-for-role-change' },
    {},
  ],
])('%s is offered %j', (_, actions, tenant, site) => {
  const info = tenantInfo(tenant);
  expect(roleActionsAt([info], site)(info)).toEqual(actions);
});
