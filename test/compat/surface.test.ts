/**
 * A public name of the previous release may disappear only if this release's section of the changelog names
 * it. New names need no change here.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { fixtures, thisCheckout } from './deployment.ts';
import { previousRelease } from './previous-release.ts';
import { surfaceOf } from './surface.ts';

/** What the changelog must have in code spans to name a line of `surface.txt`. Any one of them is enough. */
function spellingsOf(line: string): string[] {
  const [kind, ...words] = line.split(' ');
  const [first = '', second = '', last = ''] = [words[0], words[1], words.at(-1)];
  // The name of a command, an operation or a view also stands for its flags, arguments or columns.
  if (kind === 'command') return [words.slice(1).join(' ')];
  if (kind === 'flag') return [words.slice(1).join(' '), words.slice(1, -1).join(' ')];
  if (kind === 'operation' || kind === 'view') return [first, `${first} ${second}`];
  return [kind === 'error' ? first : last];
}

test(`the changelog names each public name of release ${previousRelease.version} that has disappeared`, async () => {
  const released = readFileSync(join(fixtures, previousRelease.version, 'surface.txt'), 'utf8')
    .trim()
    .split('\n');
  const kinds = new Set(released.map(line => line.split(' ')[0]));
  expect([...kinds].join(' ')).toBe('command config error flag library metric operation route view');

  const [changes = ''] = readFileSync(join(thisCheckout, 'CHANGELOG.md'), 'utf8').split(
    `\n## ${previousRelease.version}\n`,
  );
  const named = new Set([...changes.matchAll(/`(?:obstandby )?([^`]+)`/g)].map(([, name]) => name));
  const current = new Set(await surfaceOf(thisCheckout));
  const gone = released.filter(line => !current.has(line));
  expect(gone.filter(line => !spellingsOf(line).some(name => named.has(name)))).toEqual([]);
});
