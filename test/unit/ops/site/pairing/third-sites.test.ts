/** The removal of a reader from a pair, in which a has invited it and b has not met it yet. */
import { expect, test, vi } from 'vitest';
import { ObError } from '../../../../../src/base/errors.ts';
import { StandbyReports } from '../../../../../src/ops/site/archives/standby-reports.ts';
import { newCredential, userOf } from '../../../../../src/ops/site/pairing/credential.ts';
import { SiteControl } from '../../../../../src/ops/site/site-control.ts';
import { silentLogger as logger } from '../../../../../src/platform/logger.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { SimRandom } from '../../../../support/sim/random.ts';

vi.mock('../../../../../src/ops/site/reconcile/reconciler.ts');
vi.spyOn(StandbyReports.prototype, 'standbys').mockResolvedValue([]);

const random = new SimRandom(1);
const pin = 'a'.repeat(32);
const pair = newCredential(random, { id: '1'.repeat(16), pins: [pin, pin] });
const reader = newCredential(random, { id: '2'.repeat(16), pins: [pin, pin], isReader: true });

/** `link.before` runs before each request between the two is served. */
function setUp() {
  const link = { before: async (_request): Promise<unknown> => null };
  const siteOf = (name: string, other: string, readers) => {
    const state = {
      pairings: [{ site: other, id: other, from: other, secret: pair, pattern: '*' }],
      readers,
    };
    const requestIntroduction = async (to, secret, request) => {
      await link.before(request);
      return sites[to].thirdSites.serve(userOf(secret), request, name);
    };
    return new SiteControl({
      store: { state, update: async change => void Object.assign(state, change(state)) },
      ports: {
        name,
        pin,
        requestIntroduction,
        advertise: () => `${name}:2882`,
        record() {},
        disconnect: async () => {},
      },
      clock: new ManualClock(),
      logger,
      random,
    });
  };
  const sites = { a: siteOf('a', 'b', [{ site: 'lima', secret: reader }]), b: siteOf('b', 'a', []) };
  const meet = () => sites.a.thirdSites.serve(userOf(reader), { kind: 'meet', partner: 'b', pin }, 'lima');
  return { ...sites, link, meet };
}

const lima = { site: 'lima' };

test('a removal at the site that has no credential yet prevents the introduction', async () => {
  const { b, meet } = setUp();
  await b.unpair(lima);
  expect(await meet()).toMatchObject({ access: null });
});

test('it also revokes a credential that is issued while it runs', async () => {
  const { b, link, meet } = setUp();
  let secret = '';
  link.before = async ({ kind }) => kind === 'identify' && ({ secret } = (await meet()).access);
  await b.unpair(lima);
  expect([secret.slice(0, 7), b.secretOf(userOf(secret))]).toEqual(['obread_', null]);
});

test('an introduction that both removals overtake gives no credential', async () => {
  const { a, b, link, meet } = setUp();
  link.before = async ({ kind }) => {
    if (kind !== 'admit') return;
    await a.unpair(lima);
    await expect(b.unpair(lima)).rejects.toMatchObject({ code: 'OBS_SITE_NOT_PAIRED' });
  };
  await expect(meet()).rejects.toMatchObject({ code: 'OBS_PEER_BAD_REQUEST' });
});

test.for([
  [new ObError('OBS_SERVER_STARTING'), 'OBS_SITE_PARTNER_SILENT'],
  [new ObError('OBS_PEER_BAD_REQUEST', { what: 'an unknown request' }), 'OBS_SITE_NOT_PAIRED'],
] as const)('if the partner fails with %s, the removal fails with %s', async ([error, code]) => {
  const { b, link } = setUp();
  link.before = () => Promise.reject(error);
  await expect(b.unpair(lima)).rejects.toMatchObject({ code });
});
