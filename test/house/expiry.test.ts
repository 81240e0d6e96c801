/** Code that only a rolling upgrade needs has a comment with the version in which it must be deleted. */
import { expect, test } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };
import { isOlderRelease, oldestPeerRelease } from '../../src/base/release.ts';
import { previousRelease } from '../compat/previous-release.ts';
import { filesBelow, readSource } from './source-tree.ts';

const expiredIn = (text: string, version: string): string[] =>
  [...text.matchAll(/\bUntil (\d+\.\d+):.*/g)].flatMap(([comment, until = '']) =>
    isOlderRelease(version, until) ? [] : comment,
  );

test('a mark expires when its version is reached', () => {
  const mark = ['Until', '1.9: it answers the old request.'].join(' ');
  const counts = ['0.10.0', '1.8.3', '1.9.0', '1.10.0'].map(version => expiredIn(mark, version).length);
  expect(counts).toEqual([0, 0, 1, 1]);
});

test('no code has outlived its mark', () => {
  const files = [...filesBelow('src'), ...filesBelow('test'), ...filesBelow('deploy', '')];
  const expired = files.flatMap(path =>
    expiredIn(readSource(path), manifest.version).map(comment => `${path}: ${comment}`),
  );
  expect(expired).toEqual([]);
});

test('the oldest release that a peer may run is the one whose rolling upgrade is tested', () => {
  expect(oldestPeerRelease).toBe(previousRelease.version);
});
