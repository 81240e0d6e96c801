import type { LookupAddress } from 'node:dns';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { lookupError, lookupMsMax, NameCache } from '../../../src/platform/name-cache.ts';
import { keepNames } from '../../../src/server/network/known-names.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const at = (last: number): LookupAddress[] => [{ address: `127.0.0.${last}`, family: 4 }];

function setUp() {
  const clock = new ManualClock();
  const lookups: PromiseWithResolvers<LookupAddress[]>[] = [];
  const cache = new NameCache(() => lookups[lookups.push(Promise.withResolvers()) - 1].promise, clock);
  const ask = () => cache.addresses({ host: 'a.test', family: 0, hints: 0 });
  const answered = (answer: LookupAddress[] | Error) => {
    const asked = ask();
    if (answer instanceof Error) lookups.at(-1)?.reject(answer);
    else lookups.at(-1)?.resolve(answer);
    return asked;
  };
  return { clock, lookups, cache, ask, answered };
}

test('connections share a lookup, and follow a new address at once', async () => {
  const { lookups, ask, answered } = setUp();
  expect(await Promise.all([ask(), ask(), answered(at(1))])).toEqual([at(1), at(1), at(1)]);
  expect(lookups).toHaveLength(1);
  expect(await answered(at(2))).toEqual(at(2));
});

test('the last good address serves while lookups are slow or fail, and a slow answer replaces it', async () => {
  const { clock, lookups, ask, answered } = setUp();
  await answered(at(1));
  const slow = ask();
  clock.advance(100);
  expect([await slow, await ask()]).toEqual([at(1), at(1)]);
  lookups[1].resolve(at(2));
  await lookups[1].promise;
  expect(await answered(lookupError('a.test'))).toEqual(at(2));
});

test('an unknown name fails, and neither a failure nor a lookup that hangs is kept', async () => {
  const { clock, ask, answered } = setUp();
  await expect(answered(lookupError('a.test', 'ENOTFOUND'))).rejects.toMatchObject({ code: 'ENOTFOUND' });
  const hanging = ask();
  clock.advance(lookupMsMax);
  await expect(hanging).rejects.toMatchObject({ code: 'EAI_AGAIN' });
  expect(await answered(at(1))).toEqual(at(1));
});

test('a server keeps its addresses over a restart, and replaces a damaged file', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-names-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'names.json'), '{"a.test 0 0": [');
  const [before, after] = [setUp(), setUp()];
  const stop = await keepNames(directory, before.cache, before.clock);
  await before.answered(at(1));
  await stop();
  await keepNames(directory, after.cache, after.clock);
  expect(await after.answered(lookupError('a.test'))).toEqual(at(1));
});
