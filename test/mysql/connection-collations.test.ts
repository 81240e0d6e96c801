/** Every collation that a login can name behaves as in a real MySQL server, or is refused. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { singleByteCollations } from '../../src/base/collations.ts';
import { characterSetOf } from '../../src/mysql/character-sets.ts';
import { MysqlServer } from '../support/mysql-server.ts';
import { isPresent } from '../support/requirement.ts';
import { rowsOf, useSqlClients } from '../support/sql-clients.ts';

describe.runIf(isPresent('the collations of MySQL', ['mysqld']))('beside MySQL', () => {
  const { connect } = useSqlClients();
  let server: MysqlServer;

  beforeAll(async () => {
    server = await MysqlServer.start();
  });
  afterAll(() => server?.stop());

  async function connectToMysql() {
    const client = await server.connect({ rowsAsArray: true });
    onTestFinished(() => client.destroy());
    return client;
  }

  test('a number names the same collation, or its character set is refused', async () => {
    const listed = 'SELECT id, collation_name, character_set_name FROM information_schema.collations';
    const client = await connect();
    for (const [id, name, set] of await rowsOf(await connectToMysql(), listed)) {
      const chosen = await client.query(`SET collation_connection = ${Number(id)}`).then(
        () => rowsOf(client, 'SELECT @@collation_connection, @@character_set_connection'),
        (error: Error) => error.message,
      );
      if (typeof chosen === 'string') expect(chosen).toContain(`Unknown character set: '${String(set)}'`);
      else expect(chosen).toEqual([[name, set]]);
    }
  });

  test.each(Object.keys(singleByteCollations))('%s compares all its characters alike', async collation => {
    const [mysql, ours] = [await connectToMysql(), await connect()];
    const set = characterSetOf(collation);
    const all = await rowsOf(
      mysql,
      `WITH RECURSIVE byte (n) AS (SELECT 32 UNION ALL SELECT n + 1 FROM byte WHERE n < 255)
       SELECT n, CONVERT(CHAR(n USING ${set}) USING utf8mb4) FROM byte`,
    );
    const characters = all.filter(([byte, character]) => byte === 63 || character !== '?');
    const literals = characters.map(
      ([byte, character]) => `SELECT ${Number(byte)} AS n, ${mysql.escape(character)} AS c`,
    );
    const high = mysql.escape(characters.at(-2)?.[1]);
    const sql = `SELECT n, DENSE_RANK() OVER (ORDER BY CONCAT(c, 'x')), c = 'j', c < ${high}, c LIKE 'U', c REGEXP 'A',
      INSTR('aAjJyY', c) FROM (${literals.join(' UNION ALL ')}) AS t ORDER BY n`;
    for (const client of [mysql, ours]) await client.query(`SET collation_connection = ${collation}`);
    expect(await rowsOf(ours, sql)).toEqual(await rowsOf(mysql, sql));
  });
});
