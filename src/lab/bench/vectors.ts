/** Compares a tenant's search for the nearest vectors, through the libSQL port, with sqlite-vec by itself. */
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { load } from 'sqlite-vec';
import { fetchSafely } from '../../client/http-request.ts';
import { freePort } from '../free-port.ts';
import { LocalSite } from '../local-site.ts';
import {
  type Bench,
  type BenchContext,
  type Figures,
  measureRounds,
  median,
  mustBeZero,
  secondsOf,
} from './bench.ts';
import { runCommand } from './tools.ts';

const dimensions = 768;
const searchesPerRound = 9;

const vec0Sql = 'SELECT rowid FROM chunked WHERE embedding MATCH ? AND k = 10';
const sortedBy = (distance: string): string =>
  `SELECT id FROM item ORDER BY ${distance}(embedding, ?) LIMIT 10`;

const randomVector = (): Buffer =>
  Buffer.from(Float32Array.from({ length: dimensions }, () => Math.random() - 0.5).buffer);

/** The same vectors in an ordinary table and in a `vec0` table. */
function fill(database: Database.Database, count: number): void {
  database.exec(`CREATE TABLE item (id INTEGER PRIMARY KEY, embedding F32_BLOB(${dimensions}));
    CREATE VIRTUAL TABLE chunked USING vec0(embedding float[${dimensions}] distance_metric=cosine); BEGIN`);
  const insert = database.prepare('INSERT INTO item (embedding) VALUES (?)');
  for (let row = 0; row < count; row++) insert.run(randomVector());
  database.exec('INSERT INTO chunked SELECT * FROM item; COMMIT');
}

/** Returns the first column. */
async function ask(port: number, token: string, sql: string, vector?: Buffer): Promise<number[]> {
  const args = vector === undefined ? [] : [{ type: 'blob', base64: vector.toString('base64') }];
  const response = await fetchSafely(`http://127.0.0.1:${port}/v1/execute`, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}` },
    body: JSON.stringify({ stmt: { sql, args } }),
  });
  if (!response.ok) throw new Error(await response.text());
  const { result } = (await response.json()) as { result: { rows: [{ value: string }][] } };
  return result.rows.map(([{ value }]) => Number(value));
}

async function run(context: BenchContext): Promise<Figures> {
  const vectors = context.small ? 1_000 : 20_000;
  const plain = new Database(join(context.directory, 'plain.db'));
  using closing = new DisposableStack();
  closing.defer(() => void plain.close());
  load(plain);
  fill(plain, vectors);

  const port = await freePort();
  await using site = new LocalSite('vectors', context.directory, process.env, { libsql: { port } });
  await site.start();
  await runCommand(site, ['tenant', 'create', 'bench', '--from-sqlite', plain.name]);
  const token = (await runCommand(site, ['token', 'create', 'bench', '--tenant', 'bench'])).trim();
  await ask(port, token, 'CREATE INDEX item_idx ON item (libsql_vector_idx(embedding))');

  const inProcess = (sql: string) => (vector: Buffer) =>
    Promise.resolve(plain.prepare<[Buffer], number>(sql).pluck().all(vector));
  const inTenant = (sql: string) => (vector: Buffer) => ask(port, token, sql, vector);
  const searches = Object.entries({
    plainVec0Ms: inProcess(vec0Sql),
    plainScanMs: inProcess(sortedBy('vec_distance_cosine')),
    vec0Ms: inTenant(vec0Sql),
    topKMs: inTenant("SELECT id FROM vector_top_k('item_idx', ?, 10)"),
    orderByMs: inTenant(sortedBy('vector_distance_cos')),
  });
  let wrongNearest = 0;
  const figures = await measureRounds(context, `${vectors} vectors`, async (): Promise<Figures> => {
    const times = searches.map((): number[] => []);
    for (let count = 0; count < searchesPerRound; count++) {
      const vector = randomVector();
      const nearest = new Set<number | undefined>();
      for (const [at, [, search]] of searches.entries())
        times[at]?.push(1_000 * (await secondsOf(async () => nearest.add((await search(vector))[0]))));
      wrongNearest += nearest.size - 1;
    }
    const medians = times.map(median);
    const [plainVec0 = 0, plainScan = 0, vec0 = 0, topK = 0] = medians;
    return {
      ...Object.fromEntries(searches.map(([name], at) => [name, medians[at] ?? 0])),
      vec0VsPlain: vec0 / plainVec0,
      topKVsPlainScan: topK / plainScan,
      topKVsPlainVec0: topK / plainVec0,
    };
  });
  return { vectors, ...figures, wrongNearest };
}

export const vectorsBench: Bench = {
  name: 'vectors',
  description: 'the ten nearest of 20,000 vectors in a tenant, beside sqlite-vec in a plain process',
  goals: { vec0VsPlain: { atMost: 1.5 }, topKVsPlainScan: { atMost: 1.5 }, wrongNearest: mustBeZero },
  smallGoals: { wrongNearest: mustBeZero },
  run,
};
