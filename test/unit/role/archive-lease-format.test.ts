/** The entries that the archive stores as the observer. Every later release must read these texts. */
import { expect, test } from 'vitest';
import { ArchiveObserverCore, leaseEntrySchema } from '../../../src/role/observer/archive-core.ts';

const enrolment = `{"id":"pair","sites":[{"id":"a","name":"rome"},{"id":"b","name":"oslo"}],
  "thresholdMs":10000,"intervalMs":600000,"others":"leave","reinstates":true,"observeOnly":false}`;
const stored = [
  `{"format":1,"state":{"enrolment":${enrolment},"enforcing":["a","b"],"revocation":null,"isEnded":false},
    "waivers":[{"incarnation":"shop","epoch":3,"version":16}]}`,
  `{"format":1,"state":{"enrolment":${enrolment},"enforcing":["a","b"],
    "revocation":{"by":"b","generation":0},"isEnded":false},"waivers":[]}`,
];

test('entries of format 1 grant a lease, revoke it, and keep the waivers', () => {
  const core = new ArchiveObserverCore(JSON.parse(enrolment));
  const renewal = {
    enrolment: 'pair',
    generation: 0,
    isEnforced: true,
    revokes: false,
    ends: false,
    waivers: [],
  };
  const outcomes = stored.map((text, number) => {
    core.add(number, leaseEntrySchema.parse(JSON.parse(text)), 0);
    return core.answer({ ...renewal, site: 'a' }, 0).outcome;
  });
  expect(outcomes).toEqual(['granted', 'revoked']);
  expect(core.answer({ ...renewal, site: 'b', revokes: true }, 10_000).other).toMatchObject({
    waitMs: 0,
    waivers: [{ incarnation: 'shop', epoch: 3, version: 16 }],
  });
});
