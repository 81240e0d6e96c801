/** How a running proxy gets access to a site that was paired after it joined. */
import { expect, test } from 'vitest';
import { newCredential, userOf } from '../../../../../src/ops/site/pairing/credential.ts';
import { ProxyAdmission } from '../../../../../src/ops/site/pairing/proxy-admission.ts';
import { nodeRandom } from '../../../../../src/platform/random.ts';

const [name, hash, pin] = ['proxy-0123abcd', 'a'.repeat(64), 'b'.repeat(32)];
const secret = newCredential(nodeRandom, { id: '1'.repeat(16), pins: [pin, pin] });

function site(id, proxies, other?) {
  const state = { proxies, pairings: [{ secret, from: 'there:2882' }] };
  const tokens = {
    current: [],
    add: async (name, scope, hash) => tokens.current.push({ name, scope, hash }),
  };
  const admission = new ProxyAdmission({
    store: { state, update: async change => Object.assign(state, change(state)) },
    operations: { proxyKey: async () => ({ siteId: id, key: 'key' }) },
    audited: (_name, _caller, run) => run(),
    ports: {
      pin,
      tokens,
      describeForProxy: () => ({ name: id, addresses: 'there:2882', urls: [], pin }),
      requestProxyAccess: async (_from, _secret, request) => other.serve(userOf(secret), request, ''),
    },
  });
  return Object.assign(admission, { tokens });
}

test('the new site accepts the token until it is revoked there, and never again', async () => {
  const b = site('b', []);
  const a = site('a', [name], b);
  const first = await a.pairedSites(name, hash, []);
  expect(first.sites).toMatchObject([{ id: 'b' }]);
  expect(await a.pairedSites(name, hash, [])).toEqual(first);
  expect(await a.pairedSites(name, hash, first.known)).toEqual({ ...first, sites: [] });
  expect(b.tokens.current.splice(0)).toEqual([{ name, scope: 'read', hash }]);
  expect((await a.pairedSites(name, hash, [])).sites).toEqual([]);
  expect(b.tokens.current).toEqual([]);
});

test('a token that no invitation gave out opens no other site', async () => {
  expect((await site('a', [], site('b', [])).pairedSites(name, hash, [])).sites).toEqual([]);
});

test('a site that is down is left for the next request', async () => {
  const a = site('a', [name], { serve: () => Promise.reject(new Error('down')) });
  expect(await a.pairedSites(name, hash, [])).toEqual({ pin, known: [], sites: [], replaced: [] });
});
