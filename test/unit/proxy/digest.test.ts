import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { proxyParameterDefaults } from '../../../src/api/proxy/proxy-parameters.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import { digestOf, malformedDigestOf } from '../../../src/base/statement-digest.ts';
import { TrafficHistory } from '../../../src/proxy/traffic-history.ts';
import { TrafficRecorder } from '../../../src/proxy/traffic-recorder.ts';

test.each([
  [
    "SELECT c1 FROM t2\n WHERE a = -1.5e+3 AND b = 'it''s' /* note */",
    'SELECT c1 FROM t2 WHERE a = ? AND b = ?',
  ],
  ['SELECT `a 1` FROM t WHERE id IN (1, 2,3) -- note', 'SELECT `a 1` FROM t WHERE id IN (?)'],
  [`INSERT INTO t VALUES (0x1f, x'ff', TRUE), (_utf8"a", .5, N'b\\n')`, 'INSERT INTO t VALUES (?)'],
  ["SELECT 'a\\', 'secret'", 'SELECT …'],
  ["SELECT 'cut off", 'SELECT …'],
  ["SELECT [a], [it's], 'secret'", 'SELECT [a], …'],
  ['SELECT a$b$, $1, $$secret$$', 'SELECT a$b$, $1, …'],
  ["SELECT 1--'a\n secret'", 'SELECT ?…'],
  ["/*!40101 SET x = 'a*/ secret' */", '/*!? SET x = ? */'],
])('the digest of %j is %j', (text, digest) => {
  expect(digestOf(text)).toBe(digest);
});

test('no part of a string reaches a digest, with or without backslash escapes', async () => {
  const pieces = fc.array(fc.constantFrom('secret', "'", '"', '\\', '`', '/*', '*/', '-- ', '#', '\n', ' '));
  const quotings = [text => text.replaceAll("'", "''"), text => text.replaceAll(/['\\]/g, '\\$&')];
  await fc.assert(
    fc.property(fc.array(pieces), fc.constantFrom(...quotings), fc.nat(200), (strings, quote, length) => {
      const text = `SELECT ${strings.map(each => `'${quote(each.join(''))}'`).join(', ')}`;
      expect(digestOf(text) + digestOf(text.slice(0, length))).not.toContain('sec');
    }),
    { seed: 1, numRuns: 1_000 },
  );
  expect(malformedDigestOf('CREATE USER u IDENTIFIED BY secret')).toBe('CREATE…');
});

test('a busy worker samples digests, but counts every statement and lists every slow or failed one', () => {
  let wallMs = 0;
  const clock = { wall: () => wallMs * 1_000 };
  const random = { ...nodeRandom, fraction: () => 0.5 };
  const recorder = new TrafficRecorder({ settings: proxyParameterDefaults, clock, random });
  const session = {
    login: { tenant: 'shop', client: { connectionId: 7 } },
    server: 'a:1',
    statements: { textOf: text => text },
  };
  for (let n = 0; n < 10_000; n++) recorder.statement(session, Buffer.from(`SELECT ${n}`), 1, null);
  recorder.statement(session, Buffer.from('DO 1'), 600, null);
  recorder.statement(session, Buffer.from('DO 2'), 1, 1146);
  const history = new TrafficHistory(clock);
  history.add(recorder.take(), 1);
  wallMs = 90_000;
  expect(history.load(5)).toMatchObject([{ statements: 10_002, failed: 1, slow: 1, seconds: 60 }]);
  const { digests, requests } = history.traffic('p1', 5, 'shop');
  expect(Math.abs(digests[0].count - 10_000)).toBeLessThan(128);
  expect(requests).toMatchObject([{ proxy: 'p1', ms: 600 }, { error: 1146 }]);
  expect(history.traffic('p1', 5, 'other').digests).toEqual([]);
  wallMs = 600_000;
  expect(history.load(5)).toEqual([]);
});
