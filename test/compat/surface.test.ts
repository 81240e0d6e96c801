/**
 * Every public name of every release still exists; new names need no change here. At each release, run
 * `write-fixtures.ts` and commit the new folder. Never remove a line from a `surface.txt`: restore the name,
 * or keep it as an alias.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { fixtures, hasOperations, releases, thisCheckout } from './deployment.ts';
import { surfaceOf } from './surface.ts';

const current = new Set(await surfaceOf(thisCheckout));

test.each(releases())('no public name of release %s has disappeared', release => {
  const released = readFileSync(join(fixtures, release, 'surface.txt'), 'utf8')
    .trim()
    .split('\n');
  const kinds = new Set(released.map(name => name.split(' ')[0]));
  expect([...kinds]).toEqual([
    'command',
    'config',
    'error',
    'flag',
    ...(hasOperations(release) ? ['library'] : []),
    'metric',
    'operation',
    'route',
    'view',
  ]);
  expect(released.filter(name => !current.has(name))).toEqual([]);
});
