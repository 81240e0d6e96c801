/**
 * Runs the SQL work through a proxy in front of one server. The peer of the MySQL port is MySQL, and that of
 * the libSQL port is a minimal server over a plain file. Neither peer has a proxy.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { ObError } from '../../../base/errors.ts';
import { moduleBeside } from '../../../platform/thread.ts';
import { freePort } from '../../free-port.ts';
import { LocalCluster } from '../../local-cluster.ts';
import { type LocalMysql, startMysql } from '../../local-mysql.ts';
import { endProcess } from '../../local-process.ts';
import { LocalProxy } from '../../local-proxy.ts';
import type { BenchContext } from '../bench.ts';
import { credentialsOf, rootPassword } from '../primary-site.ts';
import { runCommand } from '../tools.ts';
import { type Endpoint, libsqlEndpoint, mysqlEndpoint } from './clients.ts';
import { type Workload, measureComparison, type Outcome } from './comparison.ts';
import { range, type Size, tables } from './data.ts';
import type { Session, SqlWork } from './sql-work.ts';

const manyClients = 16;
/** One operation on a small input is too short to time. */
const smallRepeats = 5;

export interface PortsPlan {
  readonly work: readonly SqlWork[];
  /** The request-sized work runs only with the last of them. */
  readonly sizes: readonly Size[];
  readonly hasMysql: boolean;
  readonly hasLibsqlClient: boolean;
}

interface Variant {
  readonly name: string;
  readonly clients: number;
  readonly operations: number;
}

type Side = Omit<Session, 'client'>;

interface Pair {
  readonly through: 'mysql' | 'libsql';
  readonly ours: Endpoint;
  readonly peer: Endpoint | undefined;
}

export async function measurePorts(context: BenchContext, plan: PortsPlan): Promise<Outcome[]> {
  const { directory } = context;
  const archive = join(directory, 'archive');
  mkdirSync(archive);
  const settings = { archive: { location: pathToFileURL(archive).href } };
  await using site = await LocalCluster.make('ports', directory, { servers: 1, settings });
  const libsqlPort = await freePort();
  await using proxy = new LocalProxy(directory, { libsql: { port: libsqlPort } });
  // Some versions of the command-line clients would use TLS with MySQL alone.
  await using mysql = plan.hasMysql ? await startMysql(join(directory, 'mysql'), ['--tls-version=']) : null;
  await site.start();
  await proxy.start([site]);

  const outcomes: Outcome[] = [];
  for (const size of plan.sizes) {
    const work = plan.work.filter(({ requests }) => requests === undefined || size === plan.sizes.at(-1));
    if (work.length === 0) continue;
    const database = `mysql_${size.name}`;
    await site.call('tenant-create', { name: database, rootPassword });
    const ours = mysqlEndpoint({ port: proxy.sqlPort, ...credentialsOf(database), database });
    const peer = mysql === null ? undefined : await createDatabase(mysql, database);
    outcomes.push(...(await measurePair(context, { through: 'mysql', ours, peer }, size, work)));

    const libsqlWork = work.filter(({ isMysqlOnly }) => isMysqlOnly !== true);
    if (!plan.hasLibsqlClient || libsqlWork.length === 0) continue;
    const tenant = `libsql_${size.name}`;
    await runCommand(await site.leaderOf('sys'), ['tenant', 'create', tenant, '--dialect', 'sqlite'], {
      OBSTANDBY_PASSWORD: rootPassword,
    });
    const { token } = await site.call('tenant-token-create', { tenant, name: 'bench' });
    await using plain = await startPlainLibsql(join(directory, `${tenant}.db`));
    const endpoints = { ours: libsqlEndpoint(libsqlPort, token), peer: libsqlEndpoint(plain.port, 'unused') };
    outcomes.push(...(await measurePair(context, { through: 'libsql', ...endpoints }, size, libsqlWork)));
  }
  return outcomes;
}

/** Its user has a password, as the tenant's has. */
async function createDatabase(mysql: LocalMysql, database: string): Promise<Endpoint> {
  await using root = await mysql.connect();
  await root.query(`CREATE DATABASE ${database}`);
  await root.query(`CREATE USER ${database} IDENTIFIED BY ?`, [rootPassword]);
  await root.query(`GRANT ALL ON *.* TO ${database}`);
  const login = { user: database, password: rootPassword, database };
  // The first login needs the server's key. It fills the cache that MySQL checks later passwords against.
  await (await mysql.connect({ ...login, allowPublicKeyRetrieval: true })).end();
  return mysqlEndpoint({ port: mysql.port, ...login });
}

async function startPlainLibsql(file: string): Promise<AsyncDisposable & { readonly port: number }> {
  const child = fork(moduleBeside('./plain-libsql', import.meta.url), [file], { execArgv: [] });
  const [port] = await Promise.race([once(child, 'message'), once(child, 'exit').then(() => [])]);
  if (typeof port !== 'number')
    throw new ObError('OBS_BENCH_TOOL_FAILED', { tool: 'the plain libSQL server', what: 'it did not start' });
  return { port, [Symbol.asyncDispose]: () => endProcess(child) };
}

async function measurePair(
  context: BenchContext,
  pair: Pair,
  size: Size,
  allWork: readonly SqlWork[],
): Promise<Outcome[]> {
  const { through } = pair;
  context.note(`Loading the ${size.name} tables through ${through}`);
  const load = (endpoint: Endpoint, name: string): Promise<Side> =>
    loadSide(endpoint, size, allWork, join(context.directory, `${name}.sql`));
  const ourSide = await load(pair.ours, 'ours');
  const peerSide = pair.peer && (await load(pair.peer, 'peer'));
  const outcomes: Outcome[] = [];
  for (const work of allWork)
    for (const variant of variantsOf(work, size, context.small)) {
      await using clients = new AsyncDisposableStack();
      const outcome = await measureComparison(context, {
        work: work.name,
        through,
        variant: variant.name,
        operations: variant.operations,
        target: size.name === 'large' ? work.targets?.[pair.ours.dialect] : undefined,
        ours: await connectClients(ourSide, work, variant, clients),
        peer: peerSide && (await connectClients(peerSide, work, variant, clients)),
      });
      outcomes.push(outcome);
    }
  return outcomes;
}

async function loadSide(
  endpoint: Endpoint,
  size: Size,
  work: readonly SqlWork[],
  dumpFile: string,
): Promise<Side> {
  await using client = await endpoint.connect();
  for (const table of new Set(work.flatMap(each => each.tables)))
    for (const sql of tables[table](endpoint.dialect, size)) await client.query(sql);
  let nextId = 1;
  const newIds = (count: number): number => {
    nextId += count;
    return nextId - count;
  };
  return { endpoint, size, dumpFile, newIds };
}

function variantsOf({ requests, repeats = 1 }: SqlWork, size: Size, isSmallRun: boolean): Variant[] {
  if (requests === undefined) {
    const operations = size.name === 'large' || isSmallRun ? repeats : smallRepeats;
    return [{ name: size.name, clients: 1, operations }];
  }
  return [
    { name: '1-client', clients: 1, operations: isSmallRun ? 2 : requests },
    { name: `${manyClients}-clients`, clients: manyClients, operations: isSmallRun ? manyClients : requests },
  ];
}

/** Connects the side's clients, which share the operations of a run evenly. */
async function connectClients(
  side: Side,
  work: SqlWork,
  { clients, operations }: Variant,
  open: AsyncDisposableStack,
): Promise<Workload> {
  const connect = async (): Promise<Session> => ({
    ...side,
    client: open.use(await side.endpoint.connect()),
  });
  const first = await connect();
  const sessions = [first, ...(await Array.fromAsync(range(1, clients - 1), connect))];
  const prepared = await Array.fromAsync(sessions, work.prepare);
  const { effect } = work;
  return {
    run: () =>
      Promise.all(
        prepared.map(async (operation, client) => {
          const results: unknown[] = [];
          for (let index = client; index < operations; index += clients) results.push(await operation(index));
          return results;
        }),
      ),
    effect: effect && (results => effect(first, results)),
  };
}
