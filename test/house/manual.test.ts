/**
 * The manual agrees with the repository: its links and paths exist, and it lists every layer and invariant.
 */
import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { roleSteps } from '../../src/role/steps.ts';
import { layers } from './layers.ts';
import { filesBelow, readSource } from './source-tree.ts';

const pages = [
  'README.md',
  'CHANGELOG.md',
  'CONTRIBUTING.md',
  'SECURITY.md',
  ...['docs', 'src', 'test', 'deploy'].flatMap(folder => filesBelow(folder, '.md')),
];
const exists = (path: string): boolean => existsSync(new URL(`../../${path}`, import.meta.url));
const captures = (text: string, pattern: RegExp): string[] =>
  [...text.matchAll(pattern)].map(match => match[1] ?? '');
const proseOf = (page: string): string => readSource(page).replaceAll(/^```.*?^```$/gms, '');

/** The anchors that GitHub gives to the headings of a page. */
const anchorsOf = (page: string): string[] =>
  captures(proseOf(page), /^#+ (.+)$/gm).map(heading =>
    heading
      .toLowerCase()
      .replaceAll(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );

function resolves(page: string, link: string): boolean {
  const [path = '', anchor] = link.split('#');
  const target = path === '' ? page : join(dirname(page), path);
  return exists(target) && (anchor === undefined || anchorsOf(target).includes(anchor));
}

test('relative links and their anchors resolve', () => {
  const broken = pages.flatMap(page =>
    captures(proseOf(page), /\]\((?!\w+:)([^)]+)\)/g)
      .filter(link => !resolves(page, link))
      .map(link => `${page}: ${link}`),
  );
  expect(broken).toEqual([]);
});

test('the npm package has every file that its pages link to', () => {
  const { files } = JSON.parse(readSource('package.json'));
  const isPacked = (path: string): boolean => files.some(entry => `${path}/`.startsWith(`${entry}/`));
  const broken = pages.filter(isPacked).flatMap(page =>
    captures(proseOf(page), /\]\((?!\w+:)([^)#]+)/g)
      .filter(link => !isPacked(join(dirname(page), link)))
      .map(link => `${page}: ${link}`),
  );
  expect(broken).toEqual([]);
});

test('the README, the package and --help describe the product in the same words', () => {
  const { description } = JSON.parse(readSource('package.json'));
  expect(readSource('README.md').split('\n\n')[1]).toContain(`${description}.`);
  expect(readSource('src/cli/program.ts')).toContain(`'${description}'`);
});

test('each alert links to a runbook', () => {
  const rules = parse(readSource('config/prometheus/alerts.yml')).groups.flatMap(group => group.rules);
  expect(rules.filter(rule => !rule.annotations.runbook?.includes('runbooks.md#'))).toEqual([]);
});

test('the pages that code and configuration name exist', () => {
  const files = [...filesBelow('src'), ...filesBelow('config', '.yml'), ...filesBelow('config', '.service')];
  const named = files.flatMap(path => captures(readSource(path), /\b(docs\/[\w/-]+\.md(?:#[\w-]+)?)/g));
  expect(named.filter(link => !resolves('README.md', link))).toEqual([]);
});

test('the source and test paths that pages name exist', () => {
  const missing = pages.flatMap(page =>
    captures(proseOf(page), /`((?:src|test)\/[\w./-]+)`/g)
      .filter(path => !exists(path))
      .map(path => `${page}: ${path}`),
  );
  expect(missing).toEqual([]);
});

test('the architecture page has a row for each layer', () => {
  expect(captures(readSource('docs/internals/architecture.md'), /^\| `(\w+)` \|/gm)).toEqual(
    Object.keys(layers),
  );
});

test('the manual lists each invariant that src cites or a simulator checks', () => {
  const index = readSource('docs/reference/invariants.md');
  const listed = new Set(captures(index, /^\| ([A-Z]\d+) \|/gm));
  // The collation weights are in base64, where anything can look like an id.
  const sources = filesBelow('src').filter(path => !path.endsWith('/weight-tables.ts'));
  const cited = sources.flatMap(path => captures(readSource(path), /\b([ACDEGHKLMNPQWXYZ][1-9]\d?)\b/g));
  const checked = filesBelow('test/sim')
    .filter(path => path.includes('/invariants/'))
    .flatMap(path => captures(basename(path).toUpperCase(), /^([A-Z]\d+)\b/g));
  const stepLetters = new Set(Object.keys(roleSteps).map(id => id[0]));
  expect([...listed].filter(id => stepLetters.has(id[0]))).toEqual([]);
  expect(cited).toContain('L7');
  expect(checked).toContain('L7');
  expect([...new Set([...cited, ...checked])].filter(id => !listed.has(id))).toEqual([]);
});
