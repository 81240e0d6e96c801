/** House rules that no linter states: headers, names, sizes, and a catalogue that is complete and used. */
import { dirname } from 'node:path';
import { expect, test } from 'vitest';
import { catalogue, type ErrorCode } from '../../src/base/catalogue.ts';
import type { CatalogueRow } from '../../src/base/error-kind.ts';
import { filesBelow, readSource } from './source-tree.ts';

const sources = filesBelow('src');
const everything = [...filesBelow('src'), ...filesBelow('test'), ...filesBelow('bin', '.js')];

test('file names are kebab-case nouns, none of them a drawer', () => {
  const drawers = /(^|[/-])(utils?|helpers?|common|manager|misc|index)\.ts$/;
  expect(everything.filter(path => !/^[a-z0-9/.-]+$/.test(path) || drawers.test(path))).toEqual([]);
});

test('each source file opens by saying what it is for', () => {
  expect(sources.filter(path => !/^(#![^\n]*\n)?\/\*\*/.test(readSource(path)))).toEqual([]);
});

test('comments keep to the line width, which the formatter does not enforce', () => {
  expect(sources.filter(path => /^(?= *(\/\/|\/?\*)).{111}/m.test(readSource(path)))).toEqual([]);
});

/** Files that may have up to 800 lines, each with the reason why it is one job. */
const longFiles: Readonly<Record<string, string>> = {
  'src/api/operations.ts': 'the one table of all operations',
  'src/palf/core.ts': 'the one dispatch of all consensus inputs',
  'src/palf/leadership.ts': 'commit, lease and reconfiguration share the state of one term',
  'src/logstream/log-stream.ts': 'implements the whole log port',
  'src/archive/archiver/core.ts': 'one state machine',
  'src/archive/archiver/driver.ts': 'executes every effect of that state machine',
  'src/standby/puller-core.ts': 'one state machine',
  'src/role/core.ts': 'one state machine',
  'src/tenant/main/sqlite-engine.ts': 'implements the whole engine port',
  'src/tenant/worker/tenant-core.ts': "the sole owner of a database's connections and descriptors",
  'src/server/compose.ts': 'the order in which a server starts',
  'src/sql/session.ts': 'statement execution and transaction state depend on each other',
};

test('a source file has at most 600 lines, or 800 if it is a named exception', () => {
  const long = sources
    .map(path => ({ path, lines: readSource(path).split('\n').length }))
    .filter(({ path, lines }) => lines > (path in longFiles ? 800 : 600));
  expect(long).toEqual([]);
});

test('each named exception is a file that needs to be one', () => {
  expect(Object.keys(longFiles).filter(path => readSource(path).split('\n').length < 500)).toEqual([]);
});

test('unit tests are in test/unit, in a folder that src has too', () => {
  const folders = new Set(sources.map(path => dirname(path).replace('src', 'test/unit')));
  expect(sources.filter(path => path.endsWith('.test.ts'))).toEqual([]);
  expect(filesBelow('test/unit').filter(path => !folders.has(dirname(path)))).toEqual([]);
});

test('error codes have the form OBS_AREA_WHAT, a message and an instruction', () => {
  const rows = Object.entries(catalogue) as [ErrorCode, CatalogueRow][];
  const bad = rows.filter(
    ([code, row]) => !/^OBS_[A-Z0-9]+(_[A-Z0-9]+)*$/.test(code) || row.message === '' || row.hint.length < 8,
  );
  expect(bad).toEqual([]);
});

test('error codes are defined once', () => {
  const defined = filesBelow('src/base/catalogue').flatMap(path =>
    [...readSource(path).matchAll(/^ {2}(OBS_\w+):/gm)].map(match => match[1]),
  );
  expect(defined.length).toBe(new Set(defined).size);
  expect(defined.length).toBe(Object.keys(catalogue).length);
});

test('each error code is raised somewhere', () => {
  const text = sources
    .filter(path => !path.startsWith('src/base/catalogue'))
    .map(readSource)
    .join('\n');
  expect(Object.keys(catalogue).filter(code => !text.includes(`'${code}'`))).toEqual([]);
});

test('the lockfile keeps npm ci from running node-gyp, which needs Python and make', () => {
  const { packages } = JSON.parse(readSource('package-lock.json'));
  const nextStep = 'npm drops this field when it rewrites the lockfile; add it again';
  expect(packages['node_modules/better-sqlite3'], nextStep).toMatchObject({ gypfile: false });
});
