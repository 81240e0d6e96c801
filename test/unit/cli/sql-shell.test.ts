/** The shell and the API read a script alike. */
import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { createOutput } from '../../../src/cli/output.ts';
import { scriptInput, wholeScript } from '../../../src/cli/script-input.ts';
import { SqlShell } from '../../../src/cli/sql-shell.ts';
import { runScript } from '../../../src/sql/scripts/run-script.ts';
import { ScriptReader } from '../../../src/sql/scripts/script-reader.ts';
import { rootPassword } from '../../support/front-end.ts';
import { outcomeOf } from '../../support/tenant-site.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
const api = (sql: string) => runScript(server.frontEnd, server.tenant, { sql, migration: null });
const stored = async () => (await api('SELECT body FROM note')).results[0].rows.flat();
const insert = (value: string) => `INSERT INTO note VALUES (${value});`;

async function shell(sql: string | AsyncIterable<string>): Promise<void> {
  const connection = await createConnection({
    host: '127.0.0.1',
    port: server.port,
    user: 'root@acme',
    password: rootPassword,
    connectAttributes: { _client_name: 'obstandby' },
  });
  try {
    await new SqlShell(connection, { ...createOutput(true), result: () => {} }).runScript(
      typeof sql === 'string' ? scriptInput(sql) : sql,
    );
  } finally {
    connection.destroy();
  }
}

beforeAll(async () => {
  server = await startWholeFrontEnd();
  await api('CREATE TABLE note (body TEXT)');
});
beforeEach(() => api('DELETE FROM note'));
afterAll(() => server.stop());

describe.each([
  ['the shell', shell],
  ['the API', api],
])('%s', (_, run) => {
  describe('drops a parent table', () => {
    const inSqlite = (sql: string) => `SET ob_sql_dialect = 'sqlite'; ${sql}`;
    const create = (action: string) =>
      api(
        inSqlite(`PRAGMA foreign_keys = OFF; DROP TABLE IF EXISTS "a ""b"; DROP TABLE IF EXISTS child;
          CREATE TABLE "a ""b" (id INTEGER PRIMARY KEY, up REFERENCES "a ""b" ON DELETE CASCADE);
          CREATE TABLE child (id REFERENCES "A ""B" ON DELETE ${action});
          INSERT INTO "a ""b" VALUES (1, 1); INSERT INTO child VALUES (1)`),
      );
    const children = async () => (await api('SELECT id FROM child')).results[0].rows.flat();

    test.each([
      ['CASCADE', 'DROP TABLE "a ""b"'],
      ['SET NULL', '-- old\n drop table if exists main.[A "b];'],
      ['CASCADE', 'BEGIN; DROP TABLE `a "b`; COMMIT'],
    ])('not if that would %s: %s', async (action, sql) => {
      await create(action);
      expect(await outcomeOf(run(inSqlite(sql)))).toBe('OBS_SCRIPT_CASCADING_DROP');
      expect(await children()).toEqual([1]);
    });

    test.each([
      ['PRAGMA foreign_keys = OFF', [1]],
      ['DELETE FROM "a ""b"', []],
      ['UPDATE child SET id = NULL', [null]],
    ])('after %s', async (before, left) => {
      await create('CASCADE');
      await run(inSqlite(`${before}; DROP TABLE "a ""b"`));
      expect(await children()).toEqual(left);
    });
  });

  test.each([
    [`${insert("'it\\'s; here'")} # SELECT 1; DELETE FROM note;\n`, ["it's; here"]],
    [insert("'a\r\nb\rc\u2028\nquit\n'"), ['a\r\nb\rc\u2028\nquit\n']],
    [`-- one\r${insert("'a\rb'")}\r`, ['a\rb']],
    [`SET sql_mode = 'NO_BACKSLASH_ESCAPES'; ${insert("'C:\\'")} ${insert("';'")}`, ['C:\\', ';']],
    [
      `SET ob_sql_dialect = 'sqlite'; ${insert("'a' || 'b'")} --x; DELETE FROM note;
      SET ob_sql_dialect = 'mysql'; # SELECT 1; DELETE FROM note;`,
      ['ab'],
    ],
  ])('runs %j', async (sql, bodies) => {
    await run(sql);
    expect(await stored()).toEqual(bodies);
  });

  test.each([
    [`SET ob_sql_dialect = 'sqlite'; # SELECT 1; ${insert('1')}`, 'OBS_SCRIPT_TEXT'],
    [`BEGIN; ${insert('1')}`, 'OBS_SCRIPT_UNFINISHED'],
  ])('refuses %j', async (sql, code) => {
    expect([await outcomeOf(run(sql)), await stored()]).toEqual([code, []]);
  });
});

test.each(['quit\n', '.exit;', '# done\r\nexit\r\n'])('%j ends the shell', async quit => {
  await shell(`${insert('1')}\n${quit}${insert('2')}`);
  expect(await stored()).toEqual(['1']);
});

test('an argument whose bytes Node has replaced is refused', async () => {
  expect([await outcomeOf(shell(insert("'Z\uFFFDrich'"))), await stored()]).toEqual(['OBS_CLI_USAGE', []]);
});

async function* endless<Part>(part: Part): AsyncGenerator<Part> {
  for (;;) yield part;
}

test('an endless script is refused when it passes its limit', async () => {
  const part = 'x'.repeat(65_536);
  await expect(wholeScript(undefined, endless(Buffer.from(part)))).rejects.toThrow('may have 512 KiB');
  const { limits } = server.frontEnd;
  server.frontEnd.changeLimits({ ...limits, statementBytesMax: 100_000 });
  onTestFinished(() => server.frontEnd.changeLimits(limits));
  await expect(shell(endless(part))).rejects.toThrow('131072 of 100000');
});

test('a long statement is not read again for each of its parts', async () => {
  const read = vi.spyOn(ScriptReader.prototype, 'read');
  onTestFinished(() => read.mockRestore());
  await shell(
    (async function* () {
      yield "INSERT INTO note VALUES (length('";
      for (let part = 0; part < 20; part += 1) yield ';'.padEnd(65_536, 'x');
      yield `')); ${insert('2')} -- no semicolon ends this part`;
    })(),
  );
  expect(read.mock.calls.length).toBeLessThan(12);
  expect(await stored()).toEqual([String(20 * 65_536), '2']);
});
