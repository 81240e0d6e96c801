/** The command that adds DuckDB to each kind of install. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { duckdbPackage, duckdbVersion, requireDuckdb } from '../../../src/columnstore/installation.ts';

const top = mkdtempSync(join(tmpdir(), 'obstandby-install-'));
afterEach(() => rmSync(top, { recursive: true, force: true }));

test('users are told the version that the tests run, and do not get it by default', () => {
  const { devDependencies, ...rest } = JSON.parse(readFileSync('package.json', 'utf8'));
  expect(devDependencies[duckdbPackage]).toBe(duckdbVersion);
  expect(JSON.stringify(rest)).not.toContain('duckdb');
});

test.each([
  ['global', 'lib/node_modules/obstandby', `--global --prefix ${top}`, 'lib'],
  ['local', "it's/node_modules/obstandby", `--save-exact --prefix '${top}/it'\\''s'`, "it's"],
  ['container', 'opt/obstandby', `--save-exact --prefix ${top}/opt`, 'opt'],
])('a %s install names its command, and finds DuckDB where that puts it', (_, root, flags, project) => {
  // The package has a page of the manual here, which does not make it a checkout.
  mkdirSync(join(top, root, 'src/lab/bench'), { recursive: true });
  const check = () => requireDuckdb('here', join(top, root));
  const command = `npm install ${flags} ${duckdbPackage}@${duckdbVersion}`;
  expect(check).toThrow(expect.objectContaining({ details: { server: 'here', command } }));
  const installed = join(top, project, 'node_modules', duckdbPackage);
  mkdirSync(installed, { recursive: true });
  writeFileSync(join(installed, 'package.json'), JSON.stringify({ version: '1.4.0-r.1' }));
  expect(check).toThrow(expect.objectContaining({ details: { server: 'here', command } }));
  writeFileSync(join(installed, 'package.json'), JSON.stringify({ version: duckdbVersion }));
  expect(check).not.toThrow();
});

test('a checkout is told to install its development dependencies', () => {
  mkdirSync(join(top, 'src/columnstore'), { recursive: true });
  const details = { server: 'here', command: `npm ci --include=dev --prefix ${top}` };
  expect(() => requireDuckdb('here', top)).toThrow(expect.objectContaining({ details }));
});
