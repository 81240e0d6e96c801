/**
 * Statements and transactions of the client library, against a real engine, with connections that fail at
 * chosen moments.
 */
import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { procedureCall, requestIdClause } from '../../../../src/api/client-protocol.ts';
import { directClient, loseNext } from '../../../support/client-rig.ts';
import { rootPassword } from '../../../support/front-end.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../../support/whole-front-end.ts';

let server: WholeFrontEnd;
beforeAll(async () => {
  server = await startWholeFrontEnd();
});
afterAll(() => server.stop());

async function start(options = {}) {
  const { client, relay } = await directClient(server.port, options);
  await client.execute('DROP TABLE IF EXISTS note');
  await client.execute(
    'CREATE TABLE note (id INT AUTO_INCREMENT PRIMARY KEY, body VARCHAR(50) UNIQUE, n INT)',
  );
  const bodies = async () =>
    (await client.query('SELECT body FROM note ORDER BY id')).map(({ body }) => body);
  return { client, relay, bodies };
}

async function plainConnection() {
  const login = { host: '127.0.0.1', port: server.port, user: 'root@acme', password: rootPassword };
  const connection = await createConnection(login);
  onTestFinished(() => connection.destroy());
  return connection;
}

async function internal(sql: string) {
  const session = server.site.engine.openSession({ internal: true });
  const result = await session.execute({ sql, parameters: [], rowsMax: 10 });
  await session.close();
  return result.kind === 'rows' ? result.rows : [];
}

const insert = 'INSERT INTO note (body) VALUES (?)';
const requestId = /\d+\.\d+\.\d+/;

describe('exactly-once writes', () => {
  test.each(['request', 'response'] as const)(
    'a write whose %s is lost commits once, with its result',
    async what => {
      const { client, relay, bodies } = await start();
      await client.execute(insert, ['first']);
      const trap = loseNext(relay, what, 'second');
      const result = await client.execute('INSERT INTO note (body) VALUES (?), (?);', ['second', 'third']);
      expect(result).toEqual({ affectedRows: 2, insertId: 2 });
      expect(trap.isLost).toBe(true);
      expect(await bodies()).toEqual(['first', 'second', 'third']);
    },
  );

  test('a write to several tables whose response is lost reports the rows of all', async () => {
    const { client, relay } = await start();
    await client.execute("INSERT INTO note (body) VALUES ('a'), ('b'), ('c')");
    const trap = loseNext(relay, 'response', requestId);
    const result = await client.execute('DELETE a, b FROM note a, note b WHERE a.id < 3 AND b.id = 3');
    expect([trap.isLost, result.affectedRows]).toEqual([true, 3]);
  });

  test.each([
    ['request', 2],
    ['response', 1],
  ] as const)('a transaction whose COMMIT %s is lost runs %i times and commits once', async (what, runs) => {
    const { client, relay, bodies } = await start();
    const trap = loseNext(relay, what, requestId);
    let count = 0;
    const result = await client.transaction(async open => {
      await open.execute(insert, [`run ${++count}`]);
      return count;
    });
    expect([trap.isLost, result, await bodies()]).toEqual([true, runs, [`run ${runs}`]]);
  });

  test('an original that arrives after the question is refused', async () => {
    const { bodies } = await start();
    const [original, asker] = [await plainConnection(), await plainConnection()];
    const [[{ slot }]] = await asker.query(procedureCall('allocate_request_slot'));
    const resolve = async id =>
      (await asker.execute(procedureCall('resolve_request', 1), [id]))[0][0].outcome;
    expect(await resolve(`${slot}.1`)).toBe('not committed');
    await expect(original.execute(insert + requestIdClause, ['late', `${slot}.1`])).rejects.toThrow(
      'OBS_REQUEST_DECIDED',
    );
    await original.query('BEGIN');
    await original.execute(insert, ['late']);
    await expect(original.execute(`COMMIT${requestIdClause}`, [`${slot}.1`])).rejects.toThrow(
      'OBS_REQUEST_DECIDED',
    );
    await original.query('ROLLBACK');
    await original.execute(insert + requestIdClause, ['in time', `${slot}.2`]);
    expect([await resolve(`${slot}.2`), await resolve(`${slot}.2`)]).toEqual(['committed', 'committed']);
    // A request after a committed one does not inherit its result, however often it is resolved.
    expect([await resolve(`${slot}.3`), await resolve(`${slot}.3`)]).toEqual([
      'not committed',
      'not committed',
    ]);
    expect(await bodies()).toEqual(['in time']);
  });

  test('slots are bounded; an evicted one resolves as expired, and its client takes a new one', async () => {
    const { client, bodies } = await start();
    const asker = await plainConnection();
    await client.execute(insert, ['before']);
    const [[{ slot }]] = await asker.query(procedureCall('allocate_request_slot'));
    await internal(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 10000)
      INSERT INTO __obs_request (nonce, used_ms) SELECT i, ${Date.now() + 60_000} FROM n`);
    await asker.query(procedureCall('allocate_request_slot'));
    expect(await internal('SELECT count(*) FROM __obs_request')).toEqual([[10_000]]);
    const [[answer]] = await asker.execute(procedureCall('resolve_request', 1), [`${slot}.1`]);
    expect(answer.outcome).toBe('expired');
    await internal('UPDATE __obs_request SET used_ms = 0');
    await client.execute(insert, ['after']);
    expect(await bodies()).toEqual(['before', 'after']);
    expect(await internal('SELECT count(*) FROM __obs_request')).toEqual([[1]]);
  });

  test('a write that a failover lost together with its slot is sent again', async () => {
    const { client, relay, bodies } = await start();
    await client.execute(insert, ['kept']);
    loseNext(relay, 'response', 'lost', async () => {
      await internal("DELETE FROM note WHERE body = 'lost'");
      await internal('DROP TABLE __obs_request');
      relay.cut();
    });
    await client.execute(insert, ['lost']);
    expect(await bodies()).toEqual(['kept', 'lost']);
  });

  test('concurrent writes share commits, and a failed one affects no other', async () => {
    const { client, bodies } = await start();
    const results = await Promise.allSettled(
      Array.from({ length: 60 }, (_, n) => client.execute(insert, [`n${n % 40}`])),
    );
    const failures = results.flatMap(result =>
      result.status === 'rejected' ? [result.reason.details.errno] : [],
    );
    expect(failures).toEqual(Array(20).fill(1062));
    expect(await bodies()).toHaveLength(40);
  });

  test('without an id, a lost write is not sent again', async () => {
    const { client, relay, bodies } = await start({ exactlyOnce: false });
    loseNext(relay, 'response', 'once');
    await expect(client.execute(insert, ['once'])).rejects.toMatchObject({
      code: 'OBS_CLIENT_OUTCOME_UNKNOWN',
    });
    expect(await bodies()).toEqual(['once']);
  });

  test('users cannot see the slots', async () => {
    const { client } = await start();
    await client.execute(insert, ['x']);
    expect((await client.query('SHOW TABLES')).flatMap(row => Object.values(row))).toEqual(['note']);
    await expect(client.query('SELECT * FROM __obs_request')).rejects.toMatchObject({
      code: 'OBS_CLIENT_SQL',
    });
  });
});

describe('deadlines and signals', () => {
  test.each([
    ['request', { status: 'rejected', reason: { code: 'OBS_CLIENT_ABORTED' } }, []],
    ['response', { status: 'fulfilled' }, ['aborted']],
  ] as const)('an abort after a lost %s reports what happened', async (what, outcome, rows) => {
    const { client, relay, bodies } = await start();
    const controller = new AbortController();
    loseNext(relay, what, 'aborted', () => controller.abort());
    const [result] = await Promise.allSettled([
      client.execute(insert, ['aborted'], { signal: controller.signal }),
    ]);
    expect(result).toMatchObject(outcome);
    expect(await bodies()).toEqual(rows);
  });

  test('a deadline ends a transaction whose function hangs, and a call that waits for the pool', async () => {
    const { client, bodies } = await start({ poolSize: 1 });
    const controller = new AbortController();
    const written = Promise.withResolvers();
    const hanging = client.transaction(
      async open => {
        written.resolve(await open.execute(insert, ['never']));
        await new Promise(() => {});
      },
      { signal: controller.signal },
    );
    await written.promise;
    await expect(client.query('SELECT 1', [], { timeoutMs: 20 })).rejects.toThrow(
      /within 20 ms: all connections/,
    );
    controller.abort();
    await expect(hanging).rejects.toMatchObject({ code: 'OBS_CLIENT_ABORTED' });
    expect(await bodies()).toEqual([]);
  });
});

describe('transactions', () => {
  test('a function that swallows the loss of its transaction commits nothing of that attempt', async () => {
    const { client, relay, bodies } = await start();
    loseNext(relay, 'request', 'a1');
    let run = 0;
    await client.transaction(open => {
      run++;
      return Promise.allSettled([open.execute(insert, [`a${run}`]), open.execute(insert, [`b${run}`])]);
    });
    expect(await bodies()).toEqual(['a2', 'b2']);
  });

  test('a caught SQL error undoes only its statement, and a thrown error everything', async () => {
    const { client, bodies } = await start();
    let leaked;
    await client.transaction(async open => {
      leaked = open;
      await open.execute(insert, ['one']);
      await expect(open.execute(insert, ['one'])).rejects.toMatchObject({ details: { errno: 1062 } });
      await open.execute(insert, ['two']);
    });
    await expect(leaked.execute(insert, ['late'])).rejects.toThrow('has ended');
    const failing = client.transaction(async open => {
      await open.execute(insert, ['three']);
      throw new RangeError('mine');
    });
    await expect(failing).rejects.toThrow(RangeError);
    expect(await bodies()).toEqual(['one', 'two']);
  });

  test('in the native dialect, nothing runs after a statement that rolled the transaction back', async () => {
    await start();
    const { client, relay } = await directClient(server.port, {
      sessionSql: ["SET ob_sql_dialect = 'sqlite'"],
    });
    loseNext(relay, 'response', 'quoted');
    await client.execute(insert, ["it's \\ quoted"]);
    const swallowing = client.transaction(async open => {
      await open.execute('INSERT OR ROLLBACK INTO note (body) SELECT body FROM note').catch(() => {});
      await open.execute(insert, ['alone']).catch(() => {});
    });
    await expect(swallowing).rejects.toMatchObject({ code: 'OBS_CLIENT_SQL' });
    expect(await client.query('SELECT body FROM note')).toEqual([{ body: "it's \\ quoted" }]);
  });
});

test('bad calls get typed errors, and the client continues', async () => {
  const { client, bodies } = await start();
  const codeOf = call =>
    call.then(
      () => 'accepted',
      ({ code }) => code,
    );
  const invalid = [
    client.execute('BEGIN'),
    client.execute('SET autocommit = 0'),
    client.execute(insert, [undefined]),
    client.query('SELECT 1', [], { timeoutMs: -1 }),
    client.transaction(open => open.execute('DROP TABLE note')),
  ];
  expect(await Promise.all(invalid.map(codeOf))).toEqual(invalid.map(() => 'OBS_CLIENT_ARGUMENT'));
  for (const values of [[], ['a', 'b']])
    expect(await codeOf(client.execute(insert, values))).toBe('OBS_CLIENT_SQL');
  expect(await codeOf(client.query('SELEC 1'))).toBe('OBS_CLIENT_SQL');
  const last = client.execute(insert, ['last']);
  expect(await bodies()).not.toContain('a');
  await client.close();
  expect(await last).toMatchObject({ affectedRows: 1 });
  expect(await codeOf(client.query('SELECT 1'))).toBe('OBS_CLIENT_CLOSED');
});
