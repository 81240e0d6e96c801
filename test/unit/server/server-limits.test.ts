import { expect, test } from 'vitest';
import { serverWarnings } from '../../../src/server/server-limits.ts';

const day = (number: number): Date => new Date(number * 86_400_000);
const micros = (number: number): number => day(number).getTime() * 1_000;
const certificate = (from: number, to: number) => ({
  certificates: [null, { listener: 'peer', validities: [{ from: day(from), to: day(to) }] }],
});
const token = (until: number) => ({ tokens: [{ name: 'app', expireTime: micros(until) }] });
const connections = (all: number, ofShop: number) => ({
  frontEnd: {
    connectionCount: all,
    connectionsOfTenant: new Map([['shop', ofShop]]),
    limits: { connectionsMax: 100, tenantConnectionsMax: 10 },
  },
});
const calm = { address: 'a:1', tenants: 15_999, tokens: [], certificates: [], ...connections(79, 7) };
const onDay100 = (usage: object) => serverWarnings({ ...calm, ...usage }, micros(100));

test.each([
  ['Tenants of this site: 16000, with a limit of 20000', { tenants: 16_000 }, false],
  ['API tokens: 256', { tokens: Array.from({ length: 256 }, () => ({ name: 'lasting' })) }, false],
  ['API token app expires', token(113), false],
  ['API token app expired', token(99.5), false],
  ['peer certificate of a:1 expires', certificate(0, 113), false],
  ['peer certificate of a:1 expired', certificate(0, 50), true],
  ['SQL connections at a:1: 80', connections(80, 7), false],
  ['SQL connections to shop at a:1: 8', connections(8, 8), false],
])('a server reports: %s', (text, usage, isUrgent) => {
  expect(onDay100(usage)).toMatchObject([{ problem: expect.stringContaining(text), isUrgent }]);
});

test('distant expiries, old tokens and a fresh short-lived certificate get no warning', () => {
  expect([token(115), token(98), certificate(0, 115), certificate(99, 105)].flatMap(onDay100)).toEqual([]);
});
