/** A relocated state, written out as a file and checked by SQLite. */
import { hash, randomUUID } from 'node:crypto';
import { closeSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { expect, onTestFinished, test } from 'vitest';
import { rootPages } from '../../../../src/tenant/pages/page-source.ts';
import { Relocation } from '../../../../src/tenant/pages/relocation.ts';

const digestOf = (database: Database.Database): string =>
  hash(
    'sha1',
    Buffer.concat(database.prepare<[], Buffer>('SELECT x FROM a UNION ALL SELECT x FROM b').pluck().all()),
  );

// The largest pages pass the page of SQLite's locks, in a sparse file.
test.each([512, 4096, 65_536].flatMap(pageBytes => ['NONE', 'FULL'].map(mode => [pageBytes, mode] as const)))(
  'relocating pages of %i bytes with auto_vacuum %s keeps every kind of tree intact',
  (pageBytes, mode) => {
    const path = join(tmpdir(), randomUUID());
    onTestFinished(() => rmSync(path));
    const old = new Database(path).exec(`PRAGMA page_size = ${pageBytes}; PRAGMA auto_vacuum = ${mode};
      CREATE TABLE a (x UNIQUE); CREATE TABLE b (x PRIMARY KEY) WITHOUT ROWID;
      WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 60)
        INSERT INTO a (rowid, x) SELECT (i - 30) << 50, randomblob(i * ${pageBytes} / 25) FROM s;
      INSERT INTO b SELECT x FROM a; DELETE FROM a WHERE rowid % 7 = 0`);
    const [before, roots] = [digestOf(old), rootPages(old)];
    old.close();
    const original = readFileSync(path);
    const read = (pgno: number, into: Uint8Array) =>
      into.set(original.subarray((pgno - 1) * pageBytes, pgno * pageBytes));
    const occupied = 16_380;
    const relocation = new Relocation(
      { roots, read, mayDiffer: () => false, keep() {}, close() {} },
      pageBytes,
      occupied,
    );
    const pages = Array.from({ length: original.length / pageBytes }, (_, index) => index + 1);
    Array.from(
      relocation.move(
        pages.filter(pgno => pgno % 3 > 0),
        100,
      ),
    );

    const page = Buffer.alloc(pageBytes);
    relocation.read(1, page);
    const size = page.readUInt32BE(28);
    const fd = openSync(path, 'r+');
    for (let pgno = 1; pgno <= size; pgno++) {
      if (pgno <= occupied && !relocation.mayDiffer(pgno)) continue;
      relocation.read(pgno, page);
      writeSync(fd, page, 0, pageBytes, (pgno - 1) * pageBytes);
    }
    closeSync(fd);
    const moved = new Database(path);
    expect([moved.pragma('integrity_check', { simple: true }), digestOf(moved)]).toEqual(['ok', before]);
    expect(size).toBeGreaterThan(16_400);
    moved.close();
  },
);
