/** What a client sees when the proxy resolves its write or replays its transaction, and where that ends. */
import type { Connection, ResultSetHeader, RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { longRequestMs } from '../../../src/mysql/limits.ts';
import { proxyCommand } from '../../../src/mysql/proxy-frames.ts';
import { command, status, type } from '../../../src/mysql/wire-constants.ts';
import { replaysMax } from '../../../src/proxy/limits.ts';
import { refusalCounters } from '../../../src/proxy/settings.ts';
import { IdentifiedCommand } from '../../../src/sql/identified-command.ts';
import { Session } from '../../../src/sql/session.ts';
import { outcomeSlotsMax } from '../../../src/tenant/limits.ts';
import type { Fault } from '../../sim/continuity/relay.ts';
import { startWorld, type World } from '../../sim/continuity/world.ts';
import { applyPatches, wrap } from '../../sim/patch.ts';
import { rootPassword } from '../../support/front-end.ts';
import { isOk, WireClient } from '../../support/mysql-wire.ts';
import { rowOf } from '../../support/test-proxy.ts';
import { until } from '../../support/wait.ts';

let world: World;
beforeAll(async () => {
  world = await startWorld();
});
afterAll(() => world.stop());

const loseResponse = (after = 0, { relay } = world): void => relay.plan([{ after, loses: 'response' }]);
const insert = (n: number): string => `INSERT INTO entry (n) VALUES (${n})`;
const countOf = async (n: number, { sql } = world): Promise<unknown> =>
  (await sql(`SELECT count(*) FROM entry WHERE n = ${n}`))[0][0];

async function newClient(...statements: string[]): Promise<Connection> {
  const client = await world.connect();
  onTestFinished(() => client.destroy());
  for (const statement of statements) await client.query(statement);
  return client;
}

async function newWorld(...options: Parameters<typeof startWorld>): Promise<World> {
  const own = await startWorld(...options);
  onTestFinished(() => own.stop());
  return own;
}

async function countsOf(client: Connection) {
  const [sessions] = await client.query<RowDataPacket[]>('SHOW PROXYSESSION');
  const own = sessions.find(({ id }) => id === client.threadId);
  return [own.resolved_writes, own.replays, JSON.parse(own.refused_replays)];
}

describe('a server that is lost during a long statement', () => {
  async function worldWithLongStatement(): Promise<World> {
    const own = await newWorld();
    vi.spyOn(own.server.site.engine, 'running', 'get').mockReturnValue({
      ms: longRequestMs,
      isStuck: false,
      sql: '',
    });
    await own.report({});
    return own;
  }

  test.each([insert(1), 'SELECT count(*) FROM entry'])('does not pass on %s', async statement => {
    const own = await worldWithLongStatement();
    own.relay.plan([{ after: 0, loses: 'command' }]);
    await expect(own.mysql.query(statement)).rejects.toMatchObject({
      errno: 1317,
      message: expect.stringContaining('was not sent to another server'),
    });
    expect(await rowOf(own.mysql, 'SELECT count(*) FROM entry')).toEqual([0]);
  });

  test('does not have its transaction replayed', async () => {
    const own = await worldWithLongStatement();
    for (const statement of ['BEGIN', insert(1)]) await own.mysql.query(statement);
    own.relay.plan([{ after: 0, loses: 'command' }]);
    await expect(own.mysql.query(insert(1))).rejects.toMatchObject({ errno: 1213 });
    expect([await countOf(1, own), await countsOf(own.mysql)]).toEqual([0, [0, 0, { unrepeatable: 1 }]]);
  });

  test('still has a write acknowledged that it has committed', async () => {
    const own = await worldWithLongStatement();
    loseResponse(0, own);
    await own.mysql.query(insert(1));
    expect(await countOf(1, own)).toBe(1);
  });
});

describe('a resolved write', () => {
  test.each([
    "INSERT INTO pair (k, v) VALUES ('c', 3), ('d', 4)",
    "INSERT IGNORE INTO pair (k, v) VALUES ('a', 3), ('d', 1 / 0)",
    "INSERT INTO pair (k, v) VALUES ('a', 3) ON DUPLICATE KEY UPDATE v = v + 1",
    "REPLACE INTO pair (k, v) VALUES ('a', 3)",
    "UPDATE pair SET v = LAST_INSERT_ID(v + 40) WHERE k = 'b'",
    'UPDATE pair JOIN other USING (id) SET pair.v = pair.v + 1, other.v = other.v + 1',
    'DELETE pair, other FROM pair JOIN other USING (id)',
    'WITH one AS (SELECT 1 AS id) UPDATE pair SET v = v + 1 WHERE id IN (SELECT id FROM one)',
    "INSERT INTO pair (k, v) VALUES ('c', 9007199254740993) RETURNING id, k, v, x'00ff', 1.0, NULL",
  ])('has the response and the session state of %s', async statement => {
    const observe = async (isLost: boolean) => {
      const client = await newClient(
        'DROP TABLE IF EXISTS pair, other',
        'CREATE TABLE pair (id INT AUTO_INCREMENT PRIMARY KEY, k VARCHAR(9) UNIQUE, v BIGINT)',
        'CREATE TABLE other (id INT PRIMARY KEY, v INT)',
        "INSERT INTO pair (k, v) VALUES ('a', 1), ('b', 2)",
        'INSERT INTO other VALUES (1, 1)',
      );
      if (isLost) loseResponse();
      const response = await client.query(statement);
      const state = await rowOf(client, 'SELECT ROW_COUNT(), LAST_INSERT_ID(), @@warning_count');
      expect(await countsOf(client)).toEqual([Number(isLost), 0, {}]);
      return [response, state, await world.sql('SELECT * FROM pair'), await world.sql('SELECT * FROM other')];
    };
    expect(await observe(true)).toEqual(await observe(false));
  });

  test('may have a semicolon in a literal, although its client enables multiple statements', async () => {
    const client = await world.connect({ multipleStatements: true });
    onTestFinished(() => client.destroy());
    const write = () => client.query('INSERT INTO `entry` (n, note) VALUES (32, ?)', ['a "b"; c\n']);
    loseResponse();
    await write();
    await client.query('BEGIN');
    await write();
    world.relay.cut();
    await client.query('COMMIT');
    expect([await countOf(32), (await countsOf(client)).slice(1)]).toEqual([2, [1, {}]]);
  });

  test('keeps the type of each value that libSQL returns', async () => {
    const sql = `${insert(1)} RETURNING 1.5, -0.0, 2.0, 2, x'00ff', NULL, '{"$integer":"1"}'`;
    const { rows } = await world.libsql.execute(sql);
    loseResponse();
    expect((await world.libsql.execute(sql)).rows).toEqual(rows);
    expect(await countOf(1)).toBe(2);
  });

  test('is reported as committed if its results were too large to store', async () => {
    loseResponse();
    await expect(world.mysql.query(`${insert(2)} RETURNING REPEAT('x', 20000)`)).rejects.toMatchObject({
      errno: 4012,
      message: expect.stringContaining('was committed'),
    });
    expect(await countOf(2)).toBe(1);
  });

  test('does not run again if it failed and kept some of its rows', async () => {
    const { libsql } = world;
    const sql = (n: number) => `INSERT OR FAIL INTO entry (id, n) VALUES (NULL, ${n}), (1, ${n})`;
    await world.sql('INSERT OR IGNORE INTO entry (id) VALUES (1)');
    await expect(libsql.execute(sql(3))).rejects.toThrow(/UNIQUE/);
    loseResponse();
    await expect(libsql.execute(sql(4))).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    expect([await countOf(3), await countOf(4)]).toEqual([1, 1]);
  });

  test('gets its own error if it had no effect', async () => {
    loseResponse();
    await expect(world.mysql.query('INSERT INTO account VALUES (1, 0)')).rejects.toMatchObject({
      errno: 1062,
    });
  });

  test.each([true, false])("follows a server's own error 4012 (committed: %s)", async isCommitted => {
    const n = isCommitted ? 5 : 6;
    const unpatch = applyPatches([
      wrap(
        IdentifiedCommand.prototype,
        it => it.execute,
        async (real, ...parameters) => {
          unpatch();
          if (isCommitted) await real(...parameters);
          throw new ObError('OBS_TENANT_OUTCOME_UNKNOWN', { tenant: 'acme' });
        },
      ),
    ]);
    await world.mysql.query(insert(n));
    expect(await countOf(n)).toBe(1);
  });

  test.each(['OPTIMISTIC', 'REPEATABLE READ'])('may be the first COMMIT of a tenant: %s', async kind => {
    const own = await newWorld();
    await own.mysql.query(
      kind === 'OPTIMISTIC'
        ? 'SET ob_optimistic_transactions = 1'
        : `SET SESSION TRANSACTION ISOLATION LEVEL ${kind}`,
    );
    loseResponse(3, own);
    for (const sql of [
      'BEGIN',
      'SELECT * FROM account',
      'UPDATE account SET balance = balance + 1',
      'COMMIT',
    ])
      await own.mysql.query(sql);
    expect(await own.sql('SELECT balance FROM account')).toEqual([[1]]);
    expect(await countsOf(own.mysql)).toEqual([1, 0, {}]);
  });
});

describe('the table of outcomes', () => {
  test('is not written by readers or by writes that change nothing', async () => {
    const own = await newWorld();
    for (const sql of [
      'SELECT * FROM entry',
      'BEGIN',
      'SELECT * FROM entry',
      'COMMIT',
      'DELETE FROM entry WHERE n = 1',
    ])
      await own.mysql.query(sql);
    await own.mysql.query('BEGIN');
    loseResponse(0, own);
    await own.mysql.query('COMMIT');
    expect(await own.sql("SELECT name FROM sqlite_schema WHERE name = '__obs_outcome'")).toEqual([]);
  });

  test('has one row for sessions that write one after another, and costs them no command', async () => {
    const own = await newWorld();
    own.relay.codes.length = 0;
    for (let session = 0; session < 3; session++) {
      await using client = await own.connect();
      await client.query(insert(1));
    }
    expect(own.relay.codes.filter(code => code !== proxyCommand.identify)).toEqual(
      Array(3).fill(command.query),
    );
    expect(await own.sql('SELECT count(*) FROM __obs_outcome')).toEqual([[1]]);
  });

  test('is bounded, and an evicted outcome is unknown', async () => {
    const own = await newWorld();
    const crowdOut = async (): Promise<void> => {
      await own.sql(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${outcomeSlotsMax})
        INSERT INTO __obs_outcome SELECT i, 1, ${Date.now() + 60_000}, NULL FROM n`);
      const session = own.server.site.engine.openSession();
      const requestId = { slot: outcomeSlotsMax + 1, sequence: 1 };
      await session.execute({ sql: insert(0), parameters: [], rowsMax: 0, requestId });
      await session.close();
    };
    own.relay.plan([{ after: 0, loses: 'response', meanwhile: crowdOut }]);
    await expect(own.mysql.query(insert(1))).rejects.toMatchObject({ errno: 4012 });
    expect(await own.sql('SELECT count(*) FROM __obs_outcome WHERE slot > 0')).toEqual([[outcomeSlotsMax]]);
    await own.mysql.query(insert(2));
    expect([await countOf(1, own), await countOf(2, own)]).toEqual([1, 1]);
  });

  test('takes writes from a proxy whose clock is behind the evicted numbers', async () => {
    const own = await newWorld();
    await own.mysql.query(insert(0));
    for (const [n, statements] of [
      [1, [insert(1)]],
      [2, ['BEGIN', insert(2), 'COMMIT']],
    ] as const) {
      await own.sql('DELETE FROM __obs_outcome');
      await own.sql(`INSERT INTO __obs_outcome VALUES (0, ${(n + 2) * 2 ** 50}, 0, NULL)`);
      for (const sql of statements) await own.mysql.query(sql);
      expect(await countOf(n, own)).toBe(1);
    }
  });

  test('lets a full tenant delete rows, and does not let it grow', async () => {
    const own = await newWorld();
    await own.sql(insert(1));
    await own.sql('CREATE TABLE __obs_size_limit AS SELECT 4096 AS bytes');
    loseResponse(0, own);
    expect((await own.mysql.query('UPDATE account SET balance = balance + 1'))[0]).toMatchObject({
      affectedRows: 1,
    });
    // The stored response needs new pages.
    const [rows] = await own.mysql.query("UPDATE entry SET note = note RETURNING REPEAT('x', 12000) AS text");
    expect(rows[0].text).toHaveLength(12_000);
    await expect(
      own.mysql.query("INSERT INTO entry (note) VALUES (REPEAT('x', 100000))"),
    ).rejects.toMatchObject({ errno: 1114 });
    expect((await own.mysql.query('DELETE FROM entry'))[0]).toMatchObject({ affectedRows: 1 });
    expect(await own.sql('SELECT balance FROM account')).toEqual([[1]]);
  });

  test("does not count in SQLite's counters", async () => {
    const results = await world.libsql.batch([
      insert(7),
      'SELECT changes(), total_changes(), last_insert_rowid()',
    ]);
    expect(Array.from(results[1].rows[0])).toEqual([1, 1, Number(results[0].lastInsertRowid)]);
  });
});

describe('a replay', () => {
  test('repeats savepoints, errors, variables and statements that were closed since', async () => {
    const client = await newClient('SET @n = 10', 'BEGIN', 'SET @n = @n + 1', 'SAVEPOINT a', insert(10));
    await client.query('ROLLBACK TO a');
    await expect(client.query('INSERT INTO account VALUES (1, 0)')).rejects.toMatchObject({ errno: 1062 });
    const closed = await client.prepare('INSERT INTO entry (n) VALUES (@n + ?)');
    await closed.execute([0]);
    await closed.close();
    const kept = await client.prepare('INSERT INTO entry (n) VALUES (?)');
    world.relay.cut();
    const later = await client.prepare('SELECT ? AS v');
    await kept.execute([12]);
    expect((await later.execute(['x']))[0]).toEqual([{ v: 'x' }]);
    await client.query('COMMIT');
    expect([await countOf(10), await countOf(11), await countOf(12)]).toEqual([0, 1, 1]);
    expect(await countsOf(client)).toEqual([0, 1, {}]);
  });

  test('follows a drain between a statement and its response', async () => {
    const { engine } = world.server.site;
    const client = await newClient('BEGIN');
    const unpatch = applyPatches([
      wrap(
        Session.prototype,
        it => it.run,
        async (real, ...parameters) => {
          unpatch();
          const answer = await real(...parameters);
          await engine.drainWrites('a switchover', 0);
          engine.resumeWrites();
          return answer;
        },
      ),
    ]);
    const flagOf = async (sql: string): Promise<number> =>
      (await client.query<ResultSetHeader>(sql))[0].serverStatus & status.inTransaction;
    expect([await flagOf(insert(31)), await flagOf(insert(31)), await flagOf('COMMIT')]).toEqual([1, 1, 0]);
    expect([await countOf(31), await countsOf(client)]).toEqual([2, [0, 1, {}]]);
  });

  test('takes no writer before the next command, and none for a ROLLBACK', async () => {
    const client = await newClient('BEGIN', insert(13));
    world.relay.cut();
    await world.deposit();
    await client.query('ROLLBACK');
    expect([await countOf(13), await countsOf(client)]).toEqual([0, [0, 0, {}]]);
  });

  test('continues a libSQL stream that has written before its transaction', async () => {
    loseResponse(3);
    await world.libsql.executeMultiple([insert(14), 'BEGIN', insert(14), insert(14), 'COMMIT'].join(';'));
    expect([await countOf(14), world.relay.faults]).toEqual([3, []]);
  });

  test.each([0, 1, 2, 3])("continues libSQL's migrate() after a fault at command %i", async after => {
    const own = await newWorld();
    loseResponse(after, own);
    await own.libsql.migrate(['PRAGMA table_info(entry)', 'PRAGMA foreign_key_check', insert(1)]);
    expect([await countOf(1, own), own.relay.faults]).toEqual([1, []]);
  });

  test.each([
    ['changed', ['BEGIN', 'SELECT RAND()']],
    ['too_large', ['BEGIN', "SELECT REPEAT('x', 1100000)"]],
    ['unrepeatable', ['BEGIN', "SELECT GET_LOCK('a', 0)", "SELECT RELEASE_LOCK('a')"]],
    ['unrepeatable', ['BEGIN', 'SELECT balance FROM account FOR /* held */ UPDATE']],
    ['unrepeatable', ['BEGIN', insert(15), 'BEGIN']],
    ['unrepeatable', ['BEGIN', insert(16), 'COMMIT AND CHAIN']],
  ])('is refused as %s after %j, and the session continues', async (reason, statements) => {
    const client = await newClient('SET @n = 1', ...statements, insert(17), 'SET @n = 2');
    world.relay.cut();
    await expect(client.query('COMMIT')).rejects.toMatchObject({ errno: 1213 });
    expect(await rowOf(client, 'SELECT @n')).toEqual([2]);
    expect((await countsOf(client)).slice(1)).toEqual([0, { [reason]: 1 }]);
    expect(
      await world.sql(
        'SELECT n FROM entry WHERE n BETWEEN 15 AND 17 GROUP BY n HAVING count(*) > 1 OR n = 17',
      ),
    ).toEqual([]);
  });

  test('is refused, and COMMIT still resolved, if the leader reports its history only after BEGIN', async () => {
    await world.report({ intactSince: undefined });
    const client = await newClient('BEGIN', insert(19));
    await world.report({ intactSince: 1 });
    await client.query('SELECT 1');
    loseResponse();
    await client.query('COMMIT');
    expect([await countOf(19), await countsOf(client)]).toEqual([1, [1, 0, {}]]);
  });

  test('gives each execution the parameter types and the long data that it had', async () => {
    const client = new WireClient(world.proxy.port);
    onTestFinished(() => client.close());
    await client.login('root@acme', rootPassword);
    const succeed = async (...parts: Parameters<WireClient['command']>): Promise<void> => {
      client.command(...parts);
      expect(isOk(await client.next())).toBe(true);
    };
    client.command(command.statementPrepare, 'INSERT INTO entry (n, note) VALUES (30, ?)');
    const id = Buffer.from((await client.next()).payload.subarray(1, 5));
    await client.next();
    const head = Buffer.of(0, 1, 0, 0, 0, 0);
    await succeed(command.statementExecute, id, head, Buffer.of(1, type.varString, 0, 1), 'a');
    await succeed(command.query, 'BEGIN');
    await succeed(command.statementExecute, id, head, Buffer.of(0, 1), 'b');
    client.command(command.statementSendLongData, id, Buffer.of(0, 0), 'long');
    await succeed(command.statementExecute, id, head, Buffer.of(0));
    await succeed(command.statementExecute, id, head, Buffer.of(1, type.tiny, 0, 7));
    world.relay.cut();
    await succeed(command.query, 'COMMIT');
    const notes = await world.sql('SELECT CAST(note AS TEXT) FROM entry WHERE n = 30 ORDER BY id');
    expect(notes.flat()).toEqual(['a', 'b', 'long', '7']);
  });

  test('is not repeated for ever', async () => {
    const client = await newClient('BEGIN');
    const again: Fault = { after: 1, loses: 'response' };
    world.relay.plan([{ ...again, after: 0 }, ...Array.from({ length: replaysMax }, () => again)]);
    await expect(client.query(insert(18))).rejects.toMatchObject({ errno: 1213 });
    expect(await countsOf(client)).toEqual([0, replaysMax, { too_often: 1 }]);
  });
});

describe('the errors that remain', () => {
  test('DDL, several statements and the holder of a lock get error 4012', async () => {
    const several = await world.connect({ multipleStatements: true });
    onTestFinished(() => several.destroy());
    for (const [client, sql] of [
      [several, 'CREATE TABLE once (id INT)'],
      [several, `${insert(20)}; ${insert(20)}`],
      [await newClient("SELECT GET_LOCK('b', 0)"), insert(20)],
    ] as const) {
      loseResponse();
      await expect(client.query(sql)).rejects.toMatchObject({ errno: 4012 });
    }
    expect(await countOf(20)).toBe(3);
  });

  test("the client library's request gets no second id", async () => {
    const client = await newClient();
    const [[{ slot }]] = await client.query<RowDataPacket[]>('CALL obstandby.allocate_request_slot()');
    world.relay.codes.length = 0;
    await client.execute(`${insert(21)}\nREQUEST ID ?`, [`${slot}.1`]);
    expect(world.relay.codes).not.toContain(proxyCommand.identify);
  });

  test('without a leader, a write stays unknown and a transaction is rolled back', async () => {
    const own = await newWorld({ holdMs: 2_000 });
    const open = await own.connect();
    await open.query('START TRANSACTION READ ONLY');
    own.relay.plan([{ after: 0, loses: 'response', meanwhile: () => own.report({ leads: false }) }]);
    await expect(own.mysql.query(insert(1))).rejects.toMatchObject({ errno: 4012 });
    own.relay.cut();
    await expect(open.query('SELECT * FROM entry')).rejects.toMatchObject({ errno: 1213 });
    expect(await countsOf(open)).toEqual([0, 0, { no_leader: 1 }]);
  });

  test('a client that leaves during the wait is not counted as a refused replay', async () => {
    const own = await newWorld();
    const counters = () => own.proxy.worker.stats();
    const leaving = await own.connect();
    await leaving.query('BEGIN');
    await own.report({ leads: false });
    own.relay.cut();
    leaving.query(insert(1)).catch(() => {});
    await until(() => counters().held === 1);
    leaving.destroy();
    await until(() => counters().held === 0);
    expect([counters().lostTransactions, counters()[refusalCounters.no_leader]]).toEqual([0, 0]);
  });

  test('a server without sql.continuity gets no id, and its client gets errors 4012 and 1213', async () => {
    const own = await newWorld({}, false);
    loseResponse(0, own);
    await expect(own.mysql.query(insert(1))).rejects.toMatchObject({ errno: 4012 });
    await own.mysql.query('BEGIN');
    own.relay.cut();
    await expect(own.mysql.query(insert(2))).rejects.toMatchObject({ errno: 1213 });
    expect(own.relay.codes).not.toContain(proxyCommand.identify);
  });
});
