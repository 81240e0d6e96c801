/**
 * The peer of `bench day`: PostgreSQL with a database for each tenant, two quorum standbys, a third standby
 * and a WAL archive. It has no proxy, and archives once a minute.
 */
import { secondsOf } from './bench.ts';
import { type DaySystem, migration, schema, update } from './day-load.ts';
import { forEach } from './fleet-sites.ts';
import { treeCpuMs } from './machine.ts';
import { startPostgres } from './postgres.ts';

export async function startDayPeer(directory: string, tenants: number): Promise<DaySystem & AsyncDisposable> {
  const postgres = await startPostgres(directory, 3, [
    `max_connections=${tenants + 20}`,
    'shared_buffers=512MB',
    'archive_mode=on',
    'archive_timeout=60',
    'archive_command=mkdir -p archive && cp %p archive/%f',
  ]);
  return {
    cpuMs: () => postgres.pids.reduce((sum, pid) => sum + treeCpuMs(pid), 0),
    signUp: async names => {
      const query = postgres.connect(0);
      await query("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (s1, s2)'");
      await query('SELECT pg_reload_conf()');
      for (const statement of schema) await query(statement);
      for (const name of names) await query(`CREATE DATABASE ${name} TEMPLATE bench`);
      for (const server of postgres.pids.keys()) await postgres.connect(server)('CHECKPOINT');
    },
    migrate: names =>
      forEach(names, 4, async name => {
        const query = postgres.connect(0, name);
        await query(migration);
        await query.end();
      }),
    connect: async name => {
      const query = postgres.connect(0, name);
      // A session logs in at its first statement.
      await query('');
      return { commit: async () => 1_000 * (await secondsOf(() => query(update()))), close: query.end };
    },
    [Symbol.asyncDispose]: postgres[Symbol.asyncDispose],
  };
}
