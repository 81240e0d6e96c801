/** A paired site of a release that is too old is refused, whichever site asks for the listing. */
import { expect, test, vi } from 'vitest';
import { oldestPeerRelease } from '../../../../src/base/release.ts';
import { ownVersion } from '../../../../src/server/process/package-version.ts';
import { requestListing, serveListing } from '../../../../src/server/wiring/paired-site.ts';

const route = { from: 'oslo:2882', secret: 'the secret' };
const tooOld = {
  code: 'OBS_RELEASE_TOO_OLD',
  message: expect.stringContaining(`${oldestPeerRelease} or later`),
};

const siteWith = (release: string | undefined) => ({ ask: async () => ({ tenants: [], release }) });

test('two sites of this release need no other request than the listing', async () => {
  const ask = vi.fn((_route, { body }) => serveListing('rome', body, async () => ({ tenants: [] })));
  expect(await requestListing({ ask }, route, {})).toEqual({ tenants: [], release: ownVersion });
  expect(ask).toHaveBeenCalledOnce();
});

test.each([oldestPeerRelease, '0.100.0'])(
  'a site of release %s lists its tenants, and is served',
  async release => {
    expect(await requestListing(siteWith(release), route, {})).toMatchObject({ tenants: [] });
    expect(await serveListing('oslo', { release }, async () => ({ id: 'a' }))).toMatchObject({ id: 'a' });
  },
);

test.each(['0.6.0', undefined])('a site of release %s is refused, and gets no listing', async release => {
  await expect(requestListing(siteWith(release), route, {})).rejects.toMatchObject(tooOld);
  const list = vi.fn();
  await expect(serveListing('oslo', { release, mayPutOff: false }, list)).rejects.toMatchObject(tooOld);
  expect(list).not.toHaveBeenCalled();
});
