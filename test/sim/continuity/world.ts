/**
 * Unmodified drivers, a proxy worker and a tenant's real engine, with a relay that loses commands and
 * responses at chosen points. `run` judges one operation by the invariants K5 to K7.
 */
import { createClient } from '@libsql/client';
import type { Connection, ResultSetHeader, RowDataPacket } from 'mysql2/promise';
import type { ReplicaReport } from '../../../src/mysql/proxy-frames.ts';
import { nodeClock } from '../../../src/platform/clock.ts';
import type { ProxySettings } from '../../../src/proxy/settings.ts';
import { createStatementServices } from '../../../src/sql/statement-services.ts';
import { rootPassword, startTestFrontEnd } from '../../support/front-end.ts';
import { createToken, startLibsql } from '../../support/libsql-port.ts';
import { startTestProxy, tableOf } from '../../support/test-proxy.ts';
import { until } from '../../support/wait.ts';
import { startWholeFrontEnd } from '../../support/whole-front-end.ts';
import { type Fault, FaultyRelay } from './relay.ts';

export type World = Awaited<ReturnType<typeof startWorld>>;

export async function startWorld(settings: Partial<ProxySettings> = {}, continuity = true) {
  const options = { proxyKey: 'the key', continuity };
  const server = await startWholeFrontEnd(options);
  server.report.intactSince = 1;
  const services = createStatementServices({ clock: nodeClock, viewTimeoutMs: 5_000, server: () => null });
  const other = await startTestFrontEnd({ ...options, services, directory: { find: () => server.tenant } });
  const relay = new FaultyRelay([server.port, other.port]);
  const table = tableOf({ cluster: 'rome', addresses: [await relay.start()], tenants: { acme: 'acme' } });
  const proxy = await startTestProxy(table, { rome: options.proxyKey }, settings);
  const port = await startLibsql(proxy.port);
  const connect = (more = {}) => proxy.connect('root@acme', rootPassword, more);
  const sql = async (text: string): Promise<readonly (readonly unknown[])[]> => {
    const session = server.site.engine.openSession({ internal: true });
    try {
      const result = await session.execute({ sql: text, parameters: [], rowsMax: 10_000 });
      return result.kind === 'rows' ? result.rows : [];
    } finally {
      await session.close();
    }
  };
  /** Changes what probes are told, and waits until the proxy has had a response with the change. */
  const report = async (change: Partial<ReplicaReport>): Promise<void> => {
    Object.assign(server.report, change);
    let probes = 0;
    const { status } = server.tenant;
    server.tenant.status = interest => (probes++, status(interest));
    await until(() => probes >= 3);
    server.tenant.status = status;
  };
  const mysql = await connect();
  await mysql.query('CREATE TABLE entry (id BIGINT AUTO_INCREMENT PRIMARY KEY, n INT, note LONGBLOB)');
  await mysql.query('CREATE TABLE account (id INT PRIMARY KEY, balance INT)');
  await sql('INSERT INTO account VALUES (1, 0)');
  return {
    server,
    relay,
    proxy,
    mysql,
    libsql: createClient({ url: port.url, authToken: await createToken(server, 'app') }),
    connect,
    sql,
    /** Another client's deposit. */
    deposit: () => sql('UPDATE account SET balance = balance + 1000'),
    report,
    failOver(isLossless: boolean): Promise<void> {
      const { epoch } = server.report;
      return report({ epoch: epoch + 1, intactSince: isLossless ? epoch : epoch + 1 });
    },
    async stop(): Promise<void> {
      await port.stop();
      await proxy.stop();
      relay.stop();
      await other.stop();
      services.close();
      await server.stop();
      const failures = [...proxy.logged, ...server.fatal, ...other.fatal];
      if (failures.length > 0) throw new Error(failures.join('\n'));
    },
  };
}

interface Operation {
  /** Inserts an entry with this number, and returns the id that the client was given. */
  run(world: World, n: number): Promise<unknown>;
  /** The commands that it sends without a fault. */
  readonly commands: number;
  /** It also adds 1 to the balance. */
  readonly deposits?: true;
  /** It holds the writer between commands, so a resolution would wait for a late command. */
  readonly isInteractive?: true;
}

const insert = 'INSERT INTO entry (n) VALUES (?)';
const read = 'SELECT balance FROM account';
const update = 'UPDATE account SET balance = ?';

/** `begin` has no effect before the first statement if it turns autocommit off. */
const transaction = (begin: string, call: 'query' | 'execute', commands: number): Operation => ({
  commands,
  deposits: true,
  isInteractive: true,
  async run({ mysql }, n) {
    try {
      for (const statement of begin.split('; ')) await mysql.query(statement);
      const readBalance = async () => (await mysql[call]<RowDataPacket[]>(read))[0][0].balance;
      // READ COMMITTED protects only the reads that come after it has taken the writer.
      const early = begin.includes('READ COMMITTED') ? undefined : await readBalance();
      const [{ insertId }] = await mysql[call]<ResultSetHeader>(insert, [n]);
      mysql.unprepare(insert);
      const balance = early ?? (await readBalance());
      await mysql[call](update, [balance + 1]);
      await mysql.query('COMMIT');
      return insertId;
    } finally {
      await reset(mysql);
    }
  },
});

async function reset(mysql: Connection): Promise<void> {
  await mysql.query('ROLLBACK');
  await mysql.reset();
}

export const operations: Readonly<Record<string, Operation>> = {
  'an insert': {
    commands: 1,
    run: async ({ mysql }, n) => (await mysql.query<ResultSetHeader>(insert, [n]))[0].insertId,
  },
  'a prepared insert and LAST_INSERT_ID()': {
    commands: 3,
    async run({ mysql }, n) {
      await mysql.execute(insert, [n]).finally(() => mysql.unprepare(insert));
      return (await mysql.query<RowDataPacket[]>('SELECT LAST_INSERT_ID() AS id'))[0][0].id;
    },
  },
  'a transaction': transaction('BEGIN', 'query', 5),
  'prepared statements without autocommit': transaction('SET autocommit = 0', 'execute', 8),
  'a READ COMMITTED transaction': transaction(
    'SET TRANSACTION ISOLATION LEVEL READ COMMITTED; BEGIN',
    'query',
    6,
  ),
  'a libSQL insert with RETURNING': {
    commands: 1,
    run: async ({ libsql }, n) => (await libsql.execute(`${insert} RETURNING id`, [n])).rows[0].id,
  },
  'a libSQL batch': {
    commands: 2,
    deposits: true,
    async run({ libsql }, n) {
      const batch = ['UPDATE account SET balance = balance + 1', { sql: insert, args: [n] }];
      return (await libsql.batch(batch, 'write'))[1].lastInsertRowid;
    },
  },
  'a libSQL batch in pieces': {
    // The question of the size limit, the offer of the whole, BEGIN, the piece and COMMIT.
    commands: 5,
    deposits: true,
    isInteractive: true,
    async run({ libsql }, n) {
      // A statement that reads a counter keeps the batch from running whole.
      const batch = [
        'UPDATE account SET balance = balance + 1',
        { sql: insert, args: [n] },
        'SELECT changes()',
      ];
      return (await libsql.batch(batch, 'write'))[1].lastInsertRowid;
    },
  },
  'a libSQL transaction': {
    commands: 5,
    deposits: true,
    isInteractive: true,
    async run({ libsql }, n) {
      const open = await libsql.transaction('write');
      try {
        const { rows } = await open.execute(read);
        const { lastInsertRowid } = await open.execute({ sql: insert, args: [n] });
        await open.execute({ sql: update, args: [Number(rows[0].balance) + 1] });
        await open.commit();
        return lastInsertRowid;
      } finally {
        open.close();
      }
    },
  },
};

export type Verdict = 'done' | 'no effect' | 'unknown';

const verdicts: Readonly<Record<string, Verdict>> = {
  1213: 'no effect',
  4038: 'no effect',
  TRANSACTION_ROLLED_BACK: 'no effect',
  NO_LEADER: 'no effect',
  4012: 'unknown',
  OUTCOME_UNKNOWN: 'unknown',
};

let lastNumber = 0;

/** Returns what the client was told. Throws, with the invariant's id first, if that or the data is wrong. */
export async function run(world: World, name: string, faults: readonly Fault[]): Promise<Verdict> {
  const operation = operations[name];
  const n = ++lastNumber;
  await world.sql('UPDATE account SET balance = 0');
  world.relay.plan(faults);
  const { verdict, id } = await operation.run(world, n).then(
    given => ({ verdict: 'done' as const, id: Number(given) }),
    error => {
      const told = verdicts[error.errno ?? error.code];
      if (told === undefined) throw error;
      return { verdict: told, id: undefined };
    },
  );
  const happened = faults.slice(0, faults.length - world.relay.faults.length);
  world.relay.plan([]);
  await world.relay.settle();
  const ids = (await world.sql(`SELECT id FROM entry WHERE n = ${n}`)).flat().map(Number);
  const [[balance]] = await world.sql(read);
  const deposits = happened.filter(({ meanwhile }) => meanwhile === world.deposit).length;
  const expected = 1000 * deposits + (operation.deposits ? ids.length : 0);
  const where = `${name}, ${JSON.stringify(faults)}`;
  if (ids.length > 1) throw new Error(`K5: the write has happened ${ids.length} times (${where})`);
  if (verdict === 'no effect' && ids.length > 0)
    throw new Error(`K6: the write has had an effect (${where})`);
  if (verdict === 'done' && ids[0] !== id) throw new Error(`K7: the id is ${ids[0]}, not ${id} (${where})`);
  if (balance !== expected)
    throw new Error(`K7: the balance is ${Number(balance)}, not ${expected} (${where})`);
  return verdict;
}

/** Every fault at each of the first `commands` commands. */
export const faultsAt = (commands: number, mayBeLate = false): Fault[] =>
  Array.from({ length: commands }, (_, after) => after).flatMap(after =>
    (['command', 'response', ...(mayBeLate ? ['late' as const] : [])] as const).map(loses => ({
      after,
      loses,
    })),
  );

export const firstFaultsOf = (name: string): Fault[] =>
  faultsAt(operations[name].commands, operations[name].isInteractive !== true);
