import { expect, test } from 'vitest';
import { ExcuseGuard } from '../../../../src/role/fencing/excused.ts';

const doubt = (site: string, code: string | null) => ({
  site,
  address: `${site}:2882`,
  knownTo: 'A',
  problem: code === null ? null : { code, message: '' },
});
const away = doubt('B', 'OBS_PEER_UNREACHABLE');

test('a site that was being promoted objects while it is away, until it confirms', () => {
  const guard = new ExcuseGuard();
  expect(guard.objection(false, [away])).toBeUndefined();
  expect(guard.objection(false, [doubt('B', null)])).toContain('site B');
  expect(guard.objection(false, [away])).toContain('site B');
  expect(guard.objection(false, [])).toBeUndefined();
  expect(guard.objection(false, [away])).toBeUndefined();
  expect(guard.objection(true, [])).toContain('older copy');
});
