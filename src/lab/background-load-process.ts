/** The process of `startBackgroundLoad`. It rewrites a fixed set of rows, so the database does not grow. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Connection, createConnection } from 'mysql2/promise';
import { must } from '../base/assert.ts';
import type { BackgroundLoad } from './background-load.ts';

const rows = 1_000;
const pauseMs = 20;
const retryMs = 200;
const giveUpMs = 60_000;

const { port, user, password } = JSON.parse(
  must(process.env['OBSTANDBY_LOAD'], 'the load'),
) as BackgroundLoad;
let reachedAt = performance.now();

async function write(connection: Connection): Promise<never> {
  await connection.query(
    'CREATE TABLE IF NOT EXISTS demo_load (id INT PRIMARY KEY, written DATETIME(3) NOT NULL)',
  );
  for (let id = 0; ; id = (id + 1) % rows) {
    await connection.query('REPLACE INTO demo_load VALUES (?, ?)', [id, new Date()]);
    reachedAt = performance.now();
    await sleep(pauseMs);
  }
}

while (performance.now() - reachedAt < giveUpMs) {
  const connection = await createConnection({ host: '127.0.0.1', port, user, password }).catch(() => null);
  if (connection !== null) {
    reachedAt = performance.now();
    connection.on('error', () => {});
    await write(connection).catch(() => connection.destroy());
  }
  await sleep(retryMs);
}
