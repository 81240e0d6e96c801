/** The table API, in both dialects, and the removal of expired cells. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Table } from '../../../../src/client/library/table.ts';
import { expireCells, listFamilies } from '../../../../src/tenant/column-families.ts';
import { directClient, loseNext } from '../../../support/client-rig.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../../support/whole-front-end.ts';

let server: WholeFrontEnd;
beforeAll(async () => {
  server = await startWholeFrontEnd();
});
afterAll(() => server.stop());

let tables = 0;
const cellsOf = row => row?.cells.map(({ column, value }) => `${column}=${value}`);
const keysOf = async scan => (await Array.fromAsync(scan)).map(({ key }) => key.toString('latin1')).join(' ');

describe.each(['mysql', 'sqlite'])('in the %s dialect', dialect => {
  async function start(families = { a: { maxVersions: 2 }, b: {} }) {
    const { client, relay } = await directClient(server.port, {
      sessionSql: [`SET ob_sql_dialect = '${dialect}'`, "SET transaction_isolation = 'READ-COMMITTED'"],
    });
    return { client, relay, table: await client.createTable(`t${++tables}`, families) };
  }

  test('put, get and delete work on versions of cells, which SQL can read', async () => {
    const { client, table } = await start();
    for (const timestamp of [1, 3, 2])
      await table.put('k', { 'a:x': `v${timestamp}`, 'b:': 'w' }, { timestamp });
    expect(cellsOf(await table.get('k'))).toEqual(['a:x=v3', 'b:=w']);
    const versions = await table.get('k', { columns: ['a:x'], versions: 5 });
    expect(versions).toMatchObject({
      values: { 'a:x': Buffer.from('v3') },
      cells: [{ timestamp: 3 }, { timestamp: 2 }],
    });
    const [cell] = await client.query(`SELECT * FROM \`${table.name}$a\` ORDER BY T`);
    expect(cell).toEqual({ K: Buffer.from('k'), Q: Buffer.from('x'), T: -3, V: Buffer.from('v3') });
    await table.delete('k', { columns: ['a:x'], timestamp: 3 });
    await table.delete('k', { columns: ['b'] });
    expect(cellsOf(await table.get('k'))).toEqual(['a:x=v2']);
    await table.delete('k');
    expect(await table.get('k')).toBeUndefined();

    const bytes = Buffer.from([0, 0xff, 0x27, 0x5c, 0x80]);
    await table.put(bytes, { "a:'; --": bytes, 'b:empty': '', 'b:digits': '007' });
    expect(await table.get(bytes)).toMatchObject({
      key: bytes,
      values: { "a:'; --": bytes, 'b:empty': Buffer.alloc(0), 'b:digits': Buffer.from('007') },
    });
  });

  test('a scan honours its range, order, limit and filters across families and pages', async () => {
    const { table } = await start();
    const keys = ['A', 'a', 'a\0', 'a\xff', 'a\xff\xff', 'b', 'c'];
    const column = n => (n % 2 === 0 ? 'a:n' : 'b:n');
    await table.batch(
      keys.map((key, n) => ({ put: Buffer.from(key, 'latin1'), values: { [column(n)]: `${n}` } })),
    );
    const scan = options => keysOf(table.scan({ pageSize: 2, ...options }));
    expect(await scan({})).toBe(keys.join(' '));
    expect(await scan({ reverse: true })).toBe(keys.toReversed().join(' '));
    expect(await scan({ prefix: 'a' })).toBe(keys.slice(1, 5).join(' '));
    expect(await scan({ from: 'a', to: 'c', reverse: true, limit: 3 })).toBe('b a\xff\xff a\xff');
    expect(await scan({ columns: ['b'] })).toBe('a a\xff b');
    expect(await scan({ where: [{ column: 'a:n', is: '>=', value: '4' }] })).toBe('a\xff\xff c');
    expect(await scan({ where: [{ column: 'a:n', value: null }], limit: 2 })).toBe('a a\xff');
  });

  test('a scan continues after a lost connection without a gap or a repeat', async () => {
    const { table, relay } = await start();
    const keys = Array.from({ length: 9 }, (_, n) => `row${n}`);
    await table.batch(keys.map(put => ({ put, values: { 'a:x': '1' } })));
    const trap = loseNext(relay, 'request', 'row3');
    expect([await keysOf(table.scan({ pageSize: 2 })), trap.isLost]).toEqual([keys.join(' '), true]);
  });

  test('increment, append and checkAndMutate are atomic, and are not repeated', async () => {
    const { client, table, relay } = await start();
    await Promise.all(Array.from({ length: 20 }, () => table.increment('k', 'b:n')));
    loseNext(relay, 'response', /\d+\.\d+\.\d+/);
    expect(await table.increment('k', 'b:n', -5)).toBe(15n);
    expect(await client.query(`SELECT count(*) AS n FROM \`${table.name}$b\``)).toEqual([{ n: 1 }]);
    await table.put('k', { 'a:s': 'ahead' }, { timestamp: Date.now() + 3_600_000 });
    await table.append('k', 'a:s', '!');
    expect(String((await table.get('k')).values['a:s'])).toBe('ahead!');
    const claim = owner =>
      table.checkAndMutate('k', { column: 'a:owner', value: null }, [
        { put: 'k', values: { 'a:owner': owner } },
      ]);
    expect((await Promise.all(['p', 'q', 'r'].map(claim))).filter(Boolean)).toHaveLength(1);
  });

  test('expired cells are hidden at once, and deleted by the job', async () => {
    const { client, table } = await start({ a: { maxVersions: 2, ttlSeconds: 3_600 } });
    const now = Date.now();
    const put = (key, timestamp) => ({ put: key, values: { 'a:x': 'v' }, timestamp });
    await table.batch([
      ...Array.from({ length: 1_200 }, (_, n) => put('many', now - n)),
      put('old', now - 7_200_000),
      put('young', now),
    ]);
    expect(await keysOf(table.scan())).toBe('many young');
    const session = server.site.engine.openSession({ internal: true });
    const [family] = await listFamilies(session, table.name);
    expect(await expireCells(session, family, now)).toBe(1_199);
    await session.close();
    const left = await client.query(`SELECT T FROM \`${table.name}$a\` ORDER BY K, T`);
    expect(left.map(({ T }) => -Number(T))).toEqual([now, now - 1, now]);
  });

  test('without a TTL, the job keeps a cell that SQL wrote with a positive T', async () => {
    const { client, table } = await start({ a: {} });
    await client.execute(`INSERT INTO \`${table.name}$a\` VALUES (x'6b', x'71', ?, x'76')`, [Date.now()]);
    const session = server.site.engine.openSession({ internal: true });
    const [family] = await listFamilies(session, table.name);
    expect(await expireCells(session, family, Date.now())).toBe(0);
    await session.close();
  });

  test('reads and deletes of a whole row follow the families that are added and dropped elsewhere', async () => {
    const { client, table } = await start();
    const add = async (family: string) =>
      (await client.createTable(table.name, { [family]: {} })).put('k', { [`${family}:x`]: 'v' });
    await table.get('k');
    await add('c');
    expect(cellsOf(await table.get('k'))).toEqual(['c:x=v']);
    await add('d');
    await client.execute(`DROP TABLE \`${table.name}$b\``);
    await table.checkAndMutate('k', { column: 'a:x', value: null }, [{ delete: 'k' }]);
    expect(await table.get('k')).toBeUndefined();

    // This family appears after the delete has listed the others.
    const host = {
      run: async ({ sql, values }) => ({ rows: await client.query(sql, values) }),
      transaction: (_mode, work) => add('e').then(() => client.transaction(work)),
    };
    await new Table(host, table.name).batch([{ delete: 'k' }, { put: 'k', values: { 'a:x': 'kept' } }]);
    expect(cellsOf(await table.get('k'))).toEqual(['a:x=kept']);
  });

  test('a mistyped argument destroys nothing', async () => {
    const { client, table } = await start();
    for (const timestamp of [1, 2]) await table.put('k', { 'a:x': `v${timestamp}` }, { timestamp });
    const limits = [
      'b:x',
      ['b:x'],
      5,
      new Date(5),
      null,
      { column: 'b:x' },
      { columns: null },
      { columns: 'ab' },
      { ts: 5 },
    ];
    for (const call of [
      ...limits.map(options => () => table.delete('k', options)),
      () => table.batch([{ delete: 'k', values: { 'b:x': '' } }]),
      () => table.batch([{ delete: 'k' }], { columns: ['b'] }),
      () => table.checkAndMutate('k', { column: 'a:x', op: '!=', value: 'v2' }, [{ delete: 'k' }]),
      () => client.createTable(table.name.toUpperCase(), { a: {} }),
      () => client.createTable(table.name, { A: {} }),
      () => client.createTable(table.name, { z: {}, Z: {} }),
      () => client.createTable(table.name, { a: 2 }),
    ])
      await expect(call()).rejects.toMatchObject({ code: 'OBS_CLIENT_ARGUMENT' });
    expect(cellsOf(await table.get('k', { versions: 2 }))).toEqual(['a:x=v2', 'a:x=v1']);
  });

  test('bad input gets a typed error and writes nothing', async () => {
    const { client, table } = await start();
    const good = { put: 'k', values: { 'a:x': 'v' } };
    const large = { put: 'k', values: { 'a:x': Buffer.alloc(1_048_576) } };
    const cases: [string, () => Promise<unknown>][] = [
      ['NO_SUCH_FAMILY', () => table.batch([good, { put: 'k', values: { 'c:x': 'v' } }])],
      ['NO_SUCH_FAMILY', () => table.get('k', { columns: ['c'] })],
      ['NO_SUCH_TABLE', () => client.table('missing').get('k')],
      ['TOO_LARGE', () => table.put('k'.repeat(1_025), good.values)],
      ['TOO_LARGE', () => table.put('k', { [`a:${'q'.repeat(257)}`]: 'v' })],
      ['TOO_LARGE', () => table.batch(Array(10_001).fill(good))],
      ['TOO_LARGE', () => table.batch(Array(9).fill(large))],
      ['ARGUMENT', () => table.put('', good.values)],
      ['ARGUMENT', () => table.put('k', { a: 'v' })],
      ['ARGUMENT', () => table.put('k', { 'a:x': 5 })],
      ['ARGUMENT', () => client.createTable('x`y', { a: {} })],
      ['ARGUMENT', () => client.createTable('x', { a: { ttlSeconds: 0 } })],
    ];
    for (const [code, call] of cases)
      await expect(call()).rejects.toMatchObject({ code: `OBS_CLIENT_${code}` });
    expect(await keysOf(table.scan())).toBe('');
    await table.batch([good]);
    await expect(table.increment('k', 'a:x')).rejects.toMatchObject({ code: 'OBS_CLIENT_NOT_A_COUNTER' });
    await client.createTable(table.name, { c: {} });
    await table.put('k', { 'c:x': 'new' });
    expect(cellsOf(await table.get('k'))).toEqual(['a:x=v', 'c:x=new']);
  });
});
