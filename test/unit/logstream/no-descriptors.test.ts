/**
 * Clients have taken every file descriptor for a while: nothing was written, and nothing is wrong with the
 * disk.
 */
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { nodeDisk } from '../../../src/platform/disk.ts';
import { takeDescriptors } from '../../support/descriptors.ts';
import { commit, LogPlace, redo } from '../../support/log-place.ts';

let place: LogPlace;
let release: () => void = () => {};

beforeEach(() => {
  place = new LogPlace();
});
afterEach(async () => {
  release();
  await place.close();
});

/** The first call waits for a descriptor. */
const shortage = (): Promise<unknown> => once(process, 'warning');

test('a log that needs a descriptor waits for one, and goes on', async () => {
  const log = await place.open({ disk: nodeDisk });
  const [before] = await commit(log, redo('before'));
  release = takeDescriptors();
  const met = shortage();
  const noted = log.advanceBase(must(before, 'an entry').endLsn);
  await Promise.race([met, noted]);
  release();
  await noted;
  await commit(log, redo('after'));
  expect(place.fatal).toEqual([]);
});

test('every call that opens a file waits for a descriptor, and is then made whole', async () => {
  const path = (name: string): string => `${place.root}/${name}`;
  writeFileSync(path('old'), 'old');
  mkdirSync(path('directory/below'), { recursive: true });
  const calls: Readonly<Record<string, () => Promise<unknown>>> = {
    open: async () => (await nodeDisk.open(path('new'), { create: true })).close(),
    readFile: () => nodeDisk.readFile(path('old')),
    replaceFile: () => nodeDisk.replaceFile(path('replaced'), Buffer.from('new')),
    list: () => nodeDisk.list(path('directory')),
    makeDirectory: () => nodeDisk.makeDirectory(path('made/below')),
    remove: () => nodeDisk.remove(path('old')),
    removeDirectory: () => nodeDisk.removeDirectory(path('directory')),
  };
  const results: Record<string, unknown> = {};
  for (const [name, call] of Object.entries(calls)) {
    release = takeDescriptors();
    const met = shortage();
    const called = call();
    expect(await Promise.race([met.then(() => 'waits'), called]), name).toBe('waits');
    release();
    results[name] = await called;
  }
  expect(results).toMatchObject({ readFile: Buffer.from('old'), list: ['below'] });
  expect(readFileSync(path('replaced'), 'utf8')).toBe('new');
  expect(readdirSync(place.root).sort()).toEqual(['made', 'new', 'replaced']);
});
