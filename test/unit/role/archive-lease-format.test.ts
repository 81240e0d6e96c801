/** The entries that the archive stores as the observer. Every later release must read these texts. */
import { expect, test } from 'vitest';
import { ArchiveObserverCore, leaseEntrySchema } from '../../../src/role/observer/archive-core.ts';

const enrolment = `{"id":"pair","sites":[{"id":"a","name":"rome"},{"id":"b","name":"oslo"}],
  "thresholdMs":10000,"intervalMs":600000,"others":"leave","reinstates":true,"observeOnly":false}`;
const stateWith = revocation =>
  `{"enrolment":${enrolment},"enforcing":["a","b"],"revocation":${revocation},"isEnded":false}`;
const [inForce, revoked] = [stateWith('null'), stateWith('{"by":"b","generation":0}')];
const waivers = '[{"incarnation":"shop","epoch":3,"version":16}]';
const renewal = {
  enrolment: 'pair',
  generation: 0,
  isEnforced: true,
  revokes: false,
  ends: false,
  waivers: [],
};

/** What a site is told at the time `now`, after it has read these entries at the time 0. */
function answerTo(site, texts, now = 0) {
  const core = new ArchiveObserverCore(JSON.parse(enrolment), site, 0);
  texts.forEach((text, number) => core.add(number, leaseEntrySchema.parse(JSON.parse(text)), 0));
  return core.answer({ ...renewal, site }, now);
}

test('entries of format 1 grant a lease, revoke it, and keep the waivers', () => {
  const granting = `{"format":1,"state":${inForce},"waivers":${waivers}}`;
  const revoking = `{"format":1,"state":${revoked},"waivers":[]}`;
  expect(answerTo('a', [granting]).outcome).toBe('granted');
  expect(answerTo('a', [granting]).isNoLease).toBeUndefined();
  expect(answerTo('a', [granting, revoking]).outcome).toBe('revoked');
  expect(answerTo('b', [granting, revoking], 4_000).other).toMatchObject({ waitMs: 6_000 });
  expect(answerTo('b', [granting, revoking], 10_000).other).toMatchObject({
    waitMs: 0,
    waivers: JSON.parse(waivers),
  });
});

test('entries of format 2 grant a lease only to the readers', () => {
  const entry = `{"format":2,"state":${inForce},"waivers":${waivers},"readers":["b"]}`;
  expect(answerTo('a', [entry], 60_000)).toMatchObject({ isNoLease: true, other: { waitMs: 10_000 } });
  expect(answerTo('b', [entry], 60_000).isNoLease).toBeUndefined();
  expect(answerTo('b', [entry], 60_000).other).toMatchObject({ waitMs: 0, waivers: JSON.parse(waivers) });
});
