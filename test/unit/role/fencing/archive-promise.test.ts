import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  locationPromisedTo,
  messageOf,
  nextPromises,
  noPromises,
  sitesBoundTo,
  stampToFind,
} from '../../../../src/role/fencing/archive-promise.ts';

const x = { location: 'file:///x', archiveId: 'x', stamp: 1 };
const y = { location: 'file:///y', archiveId: 'y', stamp: 1 };

/** Each site asks the other for its message, and later acts on the response, as its root service does. */
function pair() {
  let tokens = 0;
  const sites = ['b', 'a'].map(peer => ({ stored: noPromises(peer), heard: undefined }));
  const ask = at => (sites[at].heard = messageOf(sites[1 - at].stored));
  /** A site's `finds` is null while it cannot read its archive. */
  const review = (at, own, canPromise = true) => {
    const { stored, heard, finds = true, isNamedAlike = true } = sites[at];
    const sought = own && stampToFind(stored, own, heard);
    const look = sought && finds !== null ? { ...sought, isFound: finds } : null;
    const newToken = `token ${++tokens}`;
    sites[at].stored = nextPromises(stored, { own, canPromise, heard, look, isNamedAlike, newToken });
  };
  const settle = (...owns) => {
    for (const at of [0, 1, 0, 1, 0, 1, 0, 1]) {
      ask(at);
      review(at, owns[at]);
    }
  };
  return { sites, ask, review, settle };
}

test('sites with one archive promise each other, and follow it to a new one', () => {
  const { sites, settle } = pair();
  for (const archive of [x, y]) {
    settle(archive, archive);
    expect(sites.map(({ stored }) => sitesBoundTo([stored], archive.archiveId))).toEqual([['b'], ['a']]);
    expect(locationPromisedTo([sites[1].stored], 'a')).toBe(archive.location);
  }
  expect(sitesBoundTo([sites[0].stored], 'x')).toEqual([]);
});

test('a new stamp reaches the other site, and interrupts no promise', () => {
  const { sites, ask, review, settle } = pair();
  settle(x, x);
  review(0, { ...x, stamp: 2 });
  ask(1);
  review(1, x);
  expect(sites.map(({ stored }) => [stored.isReceived, stored.given.stamp])).toEqual([
    [true, 1],
    [true, 2],
  ]);
});

test.each([y, null])('both promises end when one site has the archive %j', other => {
  const { sites, settle } = pair();
  settle(x, x);
  settle(x, other);
  for (const { stored } of sites) expect(stored).toMatchObject({ isReceived: false, given: null });
});

const standing = sites =>
  sites.map(({ stored }) => [stored.isReceived, stored.given !== null, stored.isCopySuspected === true]);
const agreed = [true, true, false];
const suspected = [false, false, true];

test.each([0, 1])("both promises end while site %i misses the other's latest stamp", at => {
  const { sites, settle } = pair();
  const stamped = stamp => settle({ ...x, stamp }, { ...x, stamp });
  for (const first of [1, 3]) {
    sites[at].finds = false;
    stamped(first);
    expect(standing(sites)).toEqual([suspected, suspected]);
    // A replica that delivers the stamp later is no shared store.
    sites[at].finds = true;
    stamped(first);
    expect(standing(sites)).toEqual([suspected, suspected]);
    stamped(first + 1);
    expect(standing(sites)).toEqual([agreed, agreed]);
  }
});

test('an outage of the archive keeps the promises, unless the other site moves meanwhile', () => {
  const { sites, settle } = pair();
  settle(x, x);
  sites[0].finds = null;
  settle(x, { ...x, stamp: 2 });
  expect(standing(sites)).toEqual([agreed, agreed]);
  settle(x, { ...x, location: 'file:///replica', stamp: 3 });
  expect(sites.map(({ stored }) => stored.isReceived)).toEqual([false, false]);
});

test.each([
  [true, true, true],
  [false, true, false],
  [true, false, false],
])('beside release 0.6.0, with locations alike %s and its stamp found %s', (isNamedAlike, finds, relies) => {
  const { sites, review } = pair();
  const request = { ...x, token: 'own' };
  const given = { location: x.location, token: 'other', stamp: 1, isWithdrawn: false };
  const heard = { archiveId: 'x', token: 'other', stamp: 1, promised: 'own' };
  sites[0] = { stored: { site: 'b', request, isReceived: true, given }, heard, finds, isNamedAlike };
  review(0, x);
  expect([sites[0].stored.isReceived, messageOf(sites[0].stored).promised !== null]).toEqual([
    relies,
    relies,
  ]);
});

test('a promise that a site made before its upgrade is released while a copy is suspected', () => {
  const { sites, settle } = pair();
  sites[0].finds = false;
  settle(x, x);
  const { look: _, ...old } = sites[0].stored;
  const { token } = sites[1].stored.request;
  sites[0].stored = { ...old, given: { location: x.location, token, stamp: 1, isWithdrawn: false } };
  settle(x, { ...x, stamp: 2 });
  expect(standing(sites)).toEqual([suspected, suspected]);
});

test('a site never relies on a promise that the other one has dropped', async () => {
  const step = fc.record({
    at: fc.constantFrom(0, 1),
    asks: fc.boolean(),
    own: fc.constantFrom(x, x, x, y, null),
    canPromise: fc.constantFrom(true, true, false),
    finds: fc.constantFrom(true, true, true, true, true, false, null),
  });
  let reliances = 0;
  await fc.assert(
    fc.property(fc.array(step, { minLength: 60, maxLength: 100 }), steps => {
      const { sites, ask, review } = pair();
      for (const { at, asks, own, canPromise, finds } of steps) {
        sites[at].finds = finds;
        if (asks) ask(at);
        else review(at, own, canPromise);
        for (const [one, other] of [sites, sites.toReversed()]) {
          if (!one.stored.isReceived) continue;
          reliances += 1;
          expect(other.stored.given?.location).toBe(one.stored.request.location);
        }
      }
    }),
    { seed: 1, numRuns: 500 },
  );
  expect(reliances).toBeGreaterThan(0);
});
