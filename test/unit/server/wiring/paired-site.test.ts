/** A paired site of a release that is too old is refused, whichever site asks for the listing. */
import { expect, test, vi } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { ownVersion } from '../../../../src/server/process/package-version.ts';
import { requestListing, serveListing } from '../../../../src/server/wiring/paired-site.ts';

const route = { from: 'oslo:2882', secret: 'the secret' };
const tooOld = { code: 'OBS_RELEASE_TOO_OLD', message: expect.stringContaining('0.7.0 or later') };

/** A site that lists no tenants, and names these releases only when asked. Null refuses that request. */
const siteWith = (versions: string[] | null) => ({
  ask: async (_route, { op }) => {
    if (op === 'list-tenants') return { tenants: [] };
    if (versions === null) throw new ObError('OBS_PEER_BAD_REQUEST', { what: 'unknown operation' });
    return { servers: versions.map(version => ({ version })) };
  },
});

test('two sites of this release need no other request than the listing', async () => {
  const ask = vi.fn((_route, { body }) => serveListing('rome', body, async () => ({ tenants: [] })));
  expect(await requestListing({ ask }, route, {})).toEqual({ tenants: [], release: ownVersion });
  expect(ask).toHaveBeenCalledOnce();
});

test('a site of the previous release lists its tenants, and is served', async () => {
  expect(await requestListing(siteWith(['0.7.0', '0.10.0']), route, {})).toEqual({ tenants: [] });
  expect(await serveListing('oslo', { mayPutOff: false }, async () => ({ id: 'a' }))).toMatchObject({
    id: 'a',
  });
});

test.each([[['0.7.0', '0.6.0']], [null]])('the listing of a site with the releases %j is refused', versions =>
  expect(requestListing(siteWith(versions), route, {})).rejects.toMatchObject(tooOld),
);

test('an older site gets no listing', async () => {
  const list = vi.fn();
  await expect(serveListing('oslo', { omitsTenants: false }, list)).rejects.toMatchObject(tooOld);
  expect(list).not.toHaveBeenCalled();
});
