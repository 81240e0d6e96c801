/** `npm test` and `npm run test:long` together run every test file once. */
import { matchesGlob } from 'node:path';
import { expect, test } from 'vitest';
import { projects } from '../../vitest.config.ts';
import { filesBelow, readSource } from './source-tree.ts';

const lists = (patterns: string[], path: string): boolean =>
  patterns.some(pattern => (pattern.includes('*') ? matchesGlob(path, pattern) : pattern === path));

test('each test file belongs to exactly one project', () => {
  const misplaced = filesBelow('test', '.test.ts').filter(
    path =>
      projects.filter(({ include, exclude = [] }) => lists(include, path) && !lists(exclude, path)).length !==
      1,
  );
  expect(misplaced).toEqual([]);
});

test('each project is run by either npm test or npm run test:long', () => {
  const { scripts } = JSON.parse(readSource('package.json'));
  expect(scripts.test).toBe('vitest run --project "quick:*"');
  expect(scripts['test:long']).toBe('vitest run --project "long:*"');
  expect(projects.filter(({ name }) => !/^(quick|long):/.test(name))).toEqual([]);
});
