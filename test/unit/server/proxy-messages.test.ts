import { expect, test } from 'vitest';
import { applyDelta, tableDelta } from '../../../src/server/proxy/messages.ts';
import { route, site } from '../../support/route-records.ts';

const sites = [site('a')];
const [one, two, three, fresh] = ['one', 'two', 'three', 'fresh'].map(name => route('a', { name }));
const previous = { sites, tenants: [one, two, three] };

test.each([
  ['replaced', [one, fresh, three], [0, fresh, 2]],
  ['added', [fresh, one, two, three], [fresh, 0, 1, 2]],
  ['removed', [one, three], [0, 2]],
  ['moved', [three, two, one], [2, 1, 0]],
])('a worker is sent only the new records when a route is %s', (_, tenants, sent) => {
  const delta = tableDelta(previous, { sites, tenants });
  expect(delta).toEqual({ sites: [0], tenants: sent });
  expect(applyDelta(previous, delta)).toEqual({ sites, tenants });
});
