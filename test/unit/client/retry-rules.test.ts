import { expect, test } from 'vitest';
import { isObError } from '../../../src/base/errors.ts';
import { classify, type CommandKind, keepsConnection, recoveryOf } from '../../../src/client/retry-rules.ts';
import { NativeDialect } from '../../../src/sql/native/dialect.ts';
import { DialectSession } from '../../support/dialect-session.ts';

const statements: Record<Exclude<CommandKind, 'protocol'>, string[]> = {
  read: [
    'SELECT 1;  ',
    '/* a */ -- b\n# c\n (select 1)',
    'WITH a AS (SELECT 1) SELECT * FROM a',
    'SHOW TABLES',
    String.raw`SELECT -1 / 2, 'it''s; \"a\" \\', "b;c" /* d */;`,
    'DESC t',
  ],
  change: ['insert into t values (1)', '/* SELECT */ DELETE FROM t', 'ROLLBACK TO a', 'ROLLBACK AND CHAIN'],
  session: ['BEGIN', 'START TRANSACTION', 'COMMIT', 'SET autocommit = 1', 'USE a'],
  rollback: ['ROLLBACK'],
  other: [
    'SELECT 1; DELETE FROM t',
    '/*!40000 DELETE FROM t WHERE a IN */ (SELECT 1)',
    'WITH a AS (SELECT 1) DELETE FROM t',
    "SET PASSWORD = 'a'",
    'CREATE TABLE t (a INT)',
    'selection',
    `SELECT '${'x'.repeat(70_000)}'`,
    '/*'.repeat(30_000),
    '',
  ],
};

test.each(Object.entries(statements))('statements of kind %s', (kind, texts) => {
  expect(texts.filter(text => classify(text).kind !== kind)).toEqual([]);
});

test('no dialect finds a second statement in a text that counts as one', () => {
  const { context, dialect: mysql } = new DialectSession();
  const readers = [
    [mysql, context],
    [mysql, { ...context, noBackslashEscapes: true }],
    [mysql, { ...context, ansiQuotes: true }],
    [new NativeDialect(mysql), { ...context, clientName: 'libmysql' }],
  ] as const;
  const pieces = ['', "'", '"', '`', '\\', '[', ']', '#', '-- ', '/*', '*/', '\n', ';'];
  const extend = (texts: string[]): string[] => texts.flatMap(text => pieces.map(piece => text + piece));
  const texts = extend(extend(extend(extend(['SELECT '])))).flatMap(start =>
    ['', "'", '"', '`'].map(quote => `${start}; DELETE FROM t -- ${quote}`),
  );
  const single = texts.filter(text => classify(text).kind === 'read');
  expect(single.length).toBeGreaterThan(1_000);
  for (const [dialect, mode] of readers) {
    const isSplit = (text: string): boolean => {
      try {
        return dialect.splitStatements(text, mode).length > 1;
      } catch (error) {
        // No part of such a text runs.
        if (isObError(error, 'OBS_SQL_SYNTAX')) return false;
        throw error;
      }
    };
    expect(single.filter(isSplit)).toEqual([]);
  }
});

test('a replica gets only SELECTs from tables that lock nothing and ask nothing about the server', () => {
  const texts = [
    'SELECT a FROM t',
    'SELECT 1',
    'SELECT a FROM t FOR UPDATE',
    'SELECT @@read_only FROM dual',
    'SHOW COLUMNS FROM t',
    'SELECT /*+ READ_CONSISTENCY(STRONG) */ a FROM t',
  ];
  expect(texts.filter(text => classify(text).isPlainSelect)).toEqual(['SELECT a FROM t']);
  expect(classify('SELECT /*+ READ_CONSISTENCY(WEAK) */ a FROM t').hasWeakHint).toBe(true);
});

test('a hint in a literal makes no read weak', () => {
  expect(classify("SELECT a FROM t WHERE b = '/*+ READ_CONSISTENCY(WEAK) */'").hasWeakHint).toBe(false);
});

test.each([
  // Columns: kind, with autocommit, without autocommit before the first write, in a transaction.
  ['read', 'resend', 'resend', 'transaction-lost'],
  ['change', 'outcome-unknown', 'resend', 'transaction-lost'],
  ['session', 'resend', 'resend', 'outcome-unknown'],
  ['rollback', 'resend', 'resend', 'resend'],
  ['protocol', 'resend', 'resend', 'transaction-lost'],
  ['other', 'outcome-unknown', 'outcome-unknown', 'outcome-unknown'],
] as const)('a %s command without a response', (kind, ...expected) => {
  const situations = [
    { wasBound: false, commitsAlone: true },
    { wasBound: false, commitsAlone: false },
    { wasBound: true, commitsAlone: false },
  ];
  expect(situations.map(each => recoveryOf({ kind, progress: 'sent', ...each }))).toEqual(expected);
});

test.each([
  // The text; then no leader outside a transaction, inside one that stays, an unknown outcome, and error 1213.
  ['SELECT 1', true, true, false, true],
  ['INSERT INTO t VALUES (1)', true, true, false, true],
  ['DROP TABLE t', true, false, false, true],
  ['COMMIT', true, false, true, true],
  ['ROLLBACK TO a', false, false, false, true],
  ['BEGIN; UPDATE t SET n = 1; COMMIT', true, false, false, true],
  ['BEGIN; DELETE FROM t; ROLLBACK', true, false, false, true],
  ...[
    'BEGIN',
    'COMMIT AND CHAIN',
    'ROLLBACK',
    'SET autocommit = 1',
    '/*!40101 SET NAMES utf8 */',
    'USE a',
    'UNLOCK TABLES',
    'PRAGMA foreign_keys = ON',
    'COMMIT; /* then */ SET autocommit = 1',
  ].map(text => [text, false, false, false, false] as const),
] as const)('whether the connection stays open if the proxy fails %s', (text, ...expected) => {
  const failures = [
    { wasOpen: false, isOpen: false, reportsRollback: false },
    { wasOpen: true, isOpen: true, reportsRollback: false },
    { wasOpen: true, isOpen: false, reportsRollback: false },
    { wasOpen: true, isOpen: false, reportsRollback: true },
  ];
  expect(failures.map(failure => keepsConnection(classify(text), failure))).toEqual(expected);
});

test.each(['unsent', 'refused'] as const)(
  'a statement that is %s is resent, unless its transaction is gone',
  progress => {
    expect(recoveryOf({ kind: 'other', progress, wasBound: false, commitsAlone: true })).toBe('resend');
    expect(recoveryOf({ kind: 'session', progress, wasBound: true, commitsAlone: false })).toBe(
      'transaction-lost',
    );
  },
);
