import { expect, test } from 'vitest';
import { Catalogue } from '../../../../src/archive/catalogue/records.ts';
import { eventLocations, eventsKeptMs, longestWindowMs } from '../../../../src/ops/events/archive-choice.ts';
import { tenantRecordOf } from '../../../support/catalogue-records.ts';

const [own, theirs, keyed] = ['file:///own', 'file:///theirs', 'file:///theirs?key_file=/key'];
const local = (location: string) => ({ record: tenantRecordOf('x'), origin: null, locations: [location] });
const remote = (location: string) => ({ record: tenantRecordOf('y', { archives: [location] }), origin: 'b' });
const paired = [{ site: 'b', secret: 'secret' }];

test("a site prefers the archive of its own tenants to a paired site's", () => {
  expect(eventLocations([theirs, own, own], [local(own), remote(theirs)], paired)).toEqual([
    { location: own, isOwn: true },
    { location: theirs, isOwn: false },
  ]);
});

test.for([
  ['a default that no tenant has used', [own], [], paired],
  ['the location of one tenant', [own], [local(theirs)], paired],
  ['an archive that the site only follows', [theirs], [remote(theirs)], [{ site: 'b', secret: null }]],
  ['an encrypted archive without its key', [theirs], [remote(keyed)], paired],
] as const)('no event goes to %s', ([, locations, entries, pairings]) => {
  expect(eventLocations(locations, entries, pairings)).toEqual([]);
});

const keeping = (ms: number) => ({ config: { 'jobs.eventRetentionMs': ms } });

test('events are kept for 400 days, unless their site says otherwise', () => {
  const kept = [undefined, { config: {} }, keeping(7), keeping(0)].map(site => eventsKeptMs(site, 5));
  expect(kept).toEqual([400 * 86_400_000, 400 * 86_400_000, 7, null]);
});

test('events are kept at least for the longest window in the archive', () => {
  const keptWith = (keepMs: number | null, ownMs: number | null) =>
    eventsKeptMs(
      keeping(2),
      longestWindowMs(new Catalogue([tenantRecordOf('x', { window: { keepMs } })]), ownMs),
    );
  expect([keptWith(9, 5), keptWith(1, 5), keptWith(null, 5), keptWith(1, null)]).toEqual([9, 5, null, null]);
});
