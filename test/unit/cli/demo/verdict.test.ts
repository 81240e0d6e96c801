import { expect, test } from 'vitest';
import { isClientUnharmed, judge } from '../../../../src/cli/demo/verdict.ts';

const ledger = { acknowledged: new Set([1, 2, 3]) };

const verdictOf = (kept: number[], old: number[], lostTransactions: number | null) =>
  judge(ledger, new Set(kept), new Set(old), { lostTransactions });

test('a failover that kept everything passes, with rows that only the new primary has', () => {
  expect(verdictOf([1, 2, 3], [1, 2], 0)).toEqual({
    ok: true,
    commits: 3,
    lostCommits: 0,
    certifiedLost: 0,
    certificateExact: true,
  });
});

test('a loss passes when the certificate counts all that stayed behind, acknowledged or not', () => {
  expect(verdictOf([1, 2], [1, 2, 3, 4], 2)).toMatchObject({ ok: true, lostCommits: 0, certifiedLost: 1 });
});

test('an acknowledged row that neither site has fails, though the certificate is exact', () => {
  expect(verdictOf([1], [1, 2], 1)).toMatchObject({
    ok: false,
    lostCommits: 1,
    certifiedLost: 1,
    certificateExact: true,
  });
});

test.each([
  { what: 'counts too few', lostTransactions: 1 },
  { what: 'counts too many', lostTransactions: 3 },
  { what: 'has no count yet', lostTransactions: null },
])('a certificate that $what fails', ({ lostTransactions }) => {
  expect(verdictOf([1, 2], [1, 2, 3, 4], lostTransactions)).toMatchObject({
    ok: false,
    lostCommits: 0,
    certificateExact: false,
  });
});

test('the certificate also counts a write that the proxy has run again at the new primary', () => {
  const all = ledger.acknowledged;
  expect(judge(ledger, all, all, { lostTransactions: 1 }, 1).ok).toBe(true);
  expect(judge(ledger, all, all, { lostTransactions: 0 }, 1).ok).toBe(false);
});

test('no certificate fails, and one without a count, though nothing is lost', () => {
  const all = ledger.acknowledged;
  expect(judge(ledger, all, all, null)).toMatchObject({ ok: false, certificateExact: false });
  expect(verdictOf([...all], [...all], null)).toMatchObject({ ok: false, certificateExact: false });
});

const saw = (...errnos: number[]) => ({ errors: errnos.map(errno => ({ errno, message: '' })), pauseMs: 1 });
const client = {
  commits: 9,
  connectionLost: false,
  leaderKill: saw(),
  switchover: saw(),
  switchoverBack: saw(),
  failover: saw(),
  otherErrors: [],
};

test("the proxy's client passes the demo without any error", () => {
  expect(isClientUnharmed(client)).toBe(true);
});

test.each([
  ['a lost connection', { connectionLost: true }],
  ['any error in a switchover', { switchover: saw(4012) }],
  ['any error in the switchover back', { switchoverBack: saw(4012) }],
  ['an unknown outcome after the leader kill', { leaderKill: saw(4012) }],
  ['a write of unknown outcome in the failover', { failover: saw(4012) }],
  ['a write that ran twice in the failover', { failover: saw(1062) }],
  ['a refusal between the events', { otherErrors: saw(4688).errors }],
])("the proxy's client fails the demo with %s", (_, change) => {
  expect(isClientUnharmed({ ...client, ...change })).toBe(false);
});
