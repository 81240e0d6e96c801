import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, expect, test } from 'vitest';
import { type FolderFile, filesBelow, filesIn } from '../../../../src/server/sqlite/sqlite-folder.ts';
import { endAll, temporaryDirectory } from '../../../support/lone-site.ts';

afterAll(endAll);

/** Every file but a text or a script starts like a database. */
function folderWith(...paths: string[]): string {
  const folder = temporaryDirectory();
  for (const path of paths) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), /\.(txt|sql)$/.test(path) ? 'text' : 'SQLite format 3\0');
  }
  return folder;
}

const names = (files: readonly FolderFile[]) =>
  Object.fromEntries(files.map(({ relative, name, refusal }) => [relative, refusal?.code ?? name]));

test('a name follows from the path alone, and a doubtful one is refused', () => {
  const expected = {
    'acme.db': 'acme',
    'Acme.db': 'Acme',
    'customers/42/app.db': 'customers_42_app',
    'ann@example.com.sqlite': 'ann_example_com',
    '_default.DB': 'default',
    'mu\u0308ller.db': 'm_ller',
    plain: 'plain',
    'a b.db': 'OBS_ADOPT_NAME',
    'a/b.sqlite': 'OBS_ADOPT_NAME',
    'SYS.db': 'OBS_ADOPT_NAME',
    '東京.db': 'OBS_ADOPT_NAME',
    [`${'x'.repeat(64)}.db`]: 'OBS_ADOPT_NAME',
  };
  expect(names(filesBelow(folderWith(...Object.keys(expected)), '', []))).toEqual(expected);
});

test('side files, side directories, data directories and excluded paths are left out', () => {
  const folder = folderWith(
    'a.db',
    'a.db-wal',
    'a.db-shm',
    'a.db-journal',
    '.a.db-litestream/ltx/0/1.db',
    'a.db-litestream/x.db',
    '._a.db',
    'notes.txt',
    'old/b.db',
    'sub/c.db.bak',
    'data/site.json',
    'data/http.token',
    'data/tenants/1/main.db',
  );
  symlinkSync(folder, join(folder, 'loop'));
  symlinkSync('a.db', join(folder, 'link.db'));
  symlinkSync('gone', join(folder, 'broken.db'));
  expect(names(filesBelow(folder, 'eu-', ['old', '*.bak']))).toEqual({
    'a.db': 'eu-a',
    'broken.db': 'eu-broken',
    'link.db': 'eu-link',
  });
});

test('dumps and compressed files are found by their name or their content', () => {
  const folder = folderWith('a.db', 'a.sql', 'migrations/1.sql', 'notes.txt');
  const dump = 'PRAGMA foreign_keys=OFF;\r\nBEGIN TRANSACTION;\r\nCOMMIT;';
  const files = {
    'b.sql': `\uFEFF${dump}`,
    'c.sql.gz': gzipSync(dump),
    'd.db.gz': gzipSync('SQLite format 3\0'),
    'e.bak': dump,
    'f.gz': gzipSync(dump),
    'g.db.zst': 'packed',
    'h.txt': `-- nightly\n${dump}`,
    'all.tar.gz': gzipSync('files'),
    'log.gz': gzipSync('text'),
  };
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content);
  const sources = {
    'b.sql': 'b',
    'c.sql.gz': 'c',
    'd.db.gz': 'd',
    'e.bak': 'e',
    'f.gz': 'f',
    'g.db.zst': 'g_db',
    'h.txt': 'h',
    'all.tar.gz': 'OBS_ADOPT_SOURCE',
  };
  expect(names(filesBelow(folder, '', []))).toEqual({
    ...sources,
    'a.db': 'a',
    'a.sql': 'OBS_ADOPT_SOURCE',
    'migrations/1.sql': 'OBS_ADOPT_SOURCE',
  });
  expect(names(filesBelow(folder, '', ['a.db'], 'adopted'))).toEqual({
    ...sources,
    'a.sql': 'a',
    'migrations/1.sql': 'migrations_1',
  });
});

test('a folder with nothing to adopt is an error', () => {
  expect(() => filesBelow(folderWith('notes.txt'), '', [], 'adopted')).toThrow('it has no database');
});

test('tenant create takes the databases and scripts of one directory, and the first of two with one name', () => {
  expect(names(filesIn(folderWith('a.db', 'a.sql', 'b.sql', 'notes.txt', 'sub/c.db'), 'x_'))).toEqual({
    'a.db': 'x_a',
    'a.sql': 'OBS_SERVER_TENANT_EXISTS',
    'b.sql': 'x_b',
  });
});
