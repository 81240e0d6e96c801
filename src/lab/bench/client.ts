/** The client library in direct mode, beside plain mysql2 connections to the leader of a cluster of three. */
import { createPool } from 'mysql2/promise';
import { connect } from '../../client/library/entry.ts';
import { type Bench, type BenchContext, type Figures, measureRounds } from './bench.ts';
import { benchTenant, credentialsOf, leaderTarget, rootPassword, startBenchCluster } from './primary-site.ts';

const clients = 16;
const warmUpSeconds = 1;
const rows = 10_000;
const read = 'SELECT n FROM item WHERE id = ?';
const write = 'UPDATE item SET n = n + 1 WHERE id = ?';

type Run = (values: number[]) => Promise<unknown>;

async function perSecond(run: Run, seconds: number): Promise<number> {
  const started = performance.now();
  let count = 0;
  const loop = async (): Promise<void> => {
    for (; performance.now() < started + seconds * 1_000; count++)
      await run([Math.floor(Math.random() * rows)]);
  };
  await Promise.all(Array.from({ length: clients }, loop));
  return (count * 1_000) / (performance.now() - started);
}

async function run(context: BenchContext): Promise<Figures> {
  await using cluster = await startBenchCluster(context.directory, { rows: 0 });
  const { token } = await cluster.call('token-create', { name: 'bench' });
  const sites = [{ urls: cluster.servers.map(({ addresses }) => `http://${addresses.httpAddress}`), token }];
  const options = { sites, tenant: benchTenant, password: rootPassword, poolSize: clients };
  const { port } = await leaderTarget(cluster);
  await using plain = createPool({ host: '127.0.0.1', port, ...credentialsOf(), connectionLimit: clients });
  const client = await connect(options);
  await using _closeClient = { [Symbol.asyncDispose]: () => client.close() };
  const withoutIds = await connect({ ...options, exactlyOnce: false });
  await using _closeOther = { [Symbol.asyncDispose]: () => withoutIds.close() };
  await client.execute('CREATE TABLE item (id INT PRIMARY KEY, n INT NOT NULL)');
  await client.execute(
    `INSERT INTO item VALUES ${Array.from({ length: rows }, (_, id) => `(${id}, 0)`).join()}`,
  );
  const round = async (seconds: number) => ({
    plainReads: await perSecond(values => plain.execute(read, values), seconds),
    directReads: await perSecond(values => client.query(read, values), seconds),
    plainWrites: await perSecond(values => plain.execute(write, values), seconds),
    directWrites: await perSecond(values => withoutIds.execute(write, values), seconds),
    exactlyOnceWrites: await perSecond(values => client.execute(write, values), seconds),
  });
  await round(warmUpSeconds);
  const seconds = context.small ? 1 : context.long ? 10 : 3;
  const rates = await measureRounds(context, 'Statements per second', () => round(seconds));
  return {
    ...rates,
    readRatio: rates.directReads / rates.plainReads,
    writeRatio: rates.directWrites / rates.plainWrites,
    exactlyOnceRatio: rates.exactlyOnceWrites / rates.plainWrites,
  };
}

export const clientBench: Bench = {
  name: 'client',
  description: 'the client library against plain mysql2, and the cost of exactly-once writes',
  goals: { readRatio: { atLeast: 0.9 }, writeRatio: { atLeast: 0.9 }, exactlyOnceRatio: { atLeast: 0.7 } },
  run,
};
