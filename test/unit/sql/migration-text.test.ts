import { describe, expect, test } from 'vitest';
import { MigrationText } from '../../../src/sql/scripts/migration-text.ts';
import { ScriptReader } from '../../../src/sql/scripts/script-reader.ts';

function read(sql: string, dialect: 'mysql' | 'sqlite' = 'mysql') {
  const reader = new ScriptReader(() => ({ dialect }), new MigrationText());
  return [...reader.read(sql), ...reader.end()];
}

describe.each(['mysql', 'sqlite'] as const)('in the dialect %s', dialect => {
  test.each([
    '-- migrate:down',
    '--migrate:down transaction:false',
    '\t--  Migrate : Down',
    '-- +goose   down',
    '--- + migrate Down notransaction',
    '/* migrate:down */',
    "/* it's over */ -- +goose Down",
    '/*\n * +goose Down\n */',
    '-- migrate:down\n;',
    '-- Down',
    '-- ===== DOWN =====',
    '-- Down Migration',
    '-- Down migration: removes the table',
    '-- Down: drop the table',
    '-- DOWN (rollback)',
    '-- 0007_notes.down.sql',
    '-- name: down',
    '-- downgrade',
    '-- ___ DOWN ___',
    `-- ${'='.repeat(300)} Down`,
    '-- Rollback:',
    '-- //@UNDO',
    '-- !Downs',
    '---- create above / drop below ----',
  ])('%j starts a down section', marker => {
    for (const line of ['\n', '\r\n', '\r'])
      expect(() => read(`DELETE FROM a;\n${marker}\nDROP TABLE t;`.replaceAll('\n', line), dialect)).toThrow(
        'down section',
      );
  });

  test.each([
    'DELETE FROM a\n-- +goose Down\nDROP TABLE t',
    'DELETE FROM a\n--migrate:down\nDROP TABLE t',
    '-- migrate:down\nDROP TABLE t',
    '-- Up Migration\n\n-- Down Migration\nDROP TABLE t',
    '-- Down\nDROP TABLE t;\n-- Up\nCREATE TABLE t (a)',
  ])('%j has a down section', sql => expect(() => read(sql, dialect)).toThrow('down section'));

  test.each([
    'CREATE TABLE t (a);\n-- migrate:down\n-- nothing to do\n',
    "INSERT INTO t VALUES ('\n-- migrate:down\n'); SELECT 1",
    'SELECT 1; -- migrate down the old rows\n-- count down\n-- down by 1\nSELECT 2',
    '-- Rollback:\n--   DROP TABLE t;\nCREATE TABLE t (a)',
    '-- Down migration\nDROP TABLE t; DROP TABLE u',
    'CREATE TABLE vote (\n  plus INT, -- up\n  minus INT, -- down\n  -- undo\n  old INT\n); SELECT 1',
    'SELECT 1;\n-- + markdown column\n-- + scale down the prices\nSELECT 2',
    'SELECT 1;\n-- This counter never goes\n-- down.\nSELECT 2',
    'SELECT 1;\n-- down-sample the rows\n-- downgrade unpaid plans\n-- see notes.down.sql\nSELECT 2',
    'CREATE TABLE t (a UNIQUE ON CONFLICT ROLLBACK)',
    "CREATE TRIGGER r BEFORE INSERT ON t FOR EACH ROW BEGIN SELECT RAISE(ROLLBACK, 'no'); END",
    'BEGIN; SAVEPOINT s; DELETE FROM t; ROLLBACK TRANSACTION TO SAVEPOINT s; COMMIT',
    "INSERT OR ROLLBACK INTO t VALUES ('; ROLLBACK;')",
  ])('%j may run', sql => expect(read(sql, dialect)).not.toEqual([]));

  test.each(['ROLLBACK', '/* trial */ rollback work;', 'Rollback AND CHAIN; COMMIT'])('%j is refused', end =>
    expect(() => read(`BEGIN; DELETE FROM t; ${end}`, dialect)).toThrow('has a ROLLBACK'),
  );
});

test.each(["# it's there\n-- migrate:down", '# migrate:down', '# --- !Downs'])(
  "MySQL's comment %j hides no down section",
  comment => expect(() => read(`SELECT 1; ${comment}\nDROP TABLE t`)).toThrow('down section'),
);
