import { expect, test } from 'vitest';
import { areExcused, ExcuseGuard } from '../../../../src/role/fencing/excused.ts';

const doubt = (site: string, code: string | null) => ({
  site,
  address: `${site}:2882`,
  knownTo: 'A',
  problem: code === null ? null : { code, message: '' },
});
const away = doubt('B', 'OBS_PEER_UNREACHABLE');
const down = { code: 'OBS_ARCHIVE_UNAVAILABLE' };
const both = { sites: ['B'], archive: true };

test.each([
  ['both witnesses', both, down, [away], true],
  ['no decision', undefined, down, [], false],
  ['an archive that the decision does not name', { ...both, archive: false }, down, [away], false],
  ['an archive with a damaged manifest', both, { code: 'OBS_ARCHIVE_CORRUPT' }, [], false],
  ['a site that it does not name', both, null, [away, doubt('C', 'OBS_PEER_TIMEOUT')], false],
  ['a site that refuses the login', both, null, [doubt('B', 'OBS_PEER_ACCESS_DENIED')], false],
  ['a site where the tenant has no leader', both, null, [doubt('B', 'OBS_PEER_NOT_LEADER')], false],
  ['a site where the tenant still wakes', both, null, [doubt('B', 'OBS_PEER_NOT_READY')], false],
  ['a site that is being promoted', both, null, [doubt('B', null)], false],
])('excusing %s', (_, excused, archiveError, sites, expected) => {
  expect(areExcused(excused, archiveError, sites)).toBe(expected);
});

test('a site that was being promoted objects while it is away, until it confirms', () => {
  const guard = new ExcuseGuard();
  expect(guard.objection(false, [away])).toBeUndefined();
  expect(guard.objection(false, [doubt('B', null)])).toContain('site B');
  expect(guard.objection(false, [away])).toContain('site B');
  expect(guard.objection(false, [])).toBeUndefined();
  expect(guard.objection(false, [away])).toBeUndefined();
  expect(guard.objection(true, [])).toContain('older copy');
});
