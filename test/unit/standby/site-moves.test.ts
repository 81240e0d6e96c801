import { expect, test } from 'vitest';
import { PeerLink } from '../../../src/replica/leader/peer-link.ts';
import { parseSiteAddress } from '../../../src/standby/site-address.ts';
import { SiteMoves } from '../../../src/standby/site-moves.ts';

const route = (text: string, user = 'site:1') => ({
  addresses: parseSiteAddress(text),
  credential: { user },
});

test("only a route with the pairing's credential and none but old addresses is led to the new ones", () => {
  const moves = new SiteMoves();
  moves.known = [{ user: 'site:1', current: parseSiteAddress('new:1'), former: parseSiteAddress('old:1') }];
  expect(moves.current(route('old:1'))).toEqual(route('new:1'));
  for (const kept of [route('old:1', 'site:2'), route('third:1'), route('old:1;new:1')])
    expect(moves.current(kept)).toBe(kept);
});

test('a copy pulls its log from the address at which it logged in', () => {
  const siteMoves = new SiteMoves();
  siteMoves.known = [
    { user: 'site:1', current: parseSiteAddress('new:1'), former: parseSiteAddress('old:1') },
  ];
  const link = new PeerLink({
    host: { siteMoves },
    localTenant: 'shop',
    incarnation: null,
    isUnlisted: true,
  });
  expect(link.source(route('old:1')).name).toBe(link.source(route('new:1')).name);
  expect(link.source(route('third:1')).name).toContain('third:1');
});
