/**
 * The peer of `bench day`: PostgreSQL with a database for each tenant, two quorum standbys, a third standby
 * and a WAL archive. It has no proxy, and archives once a minute.
 */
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
      return {
        // psql's own timing leaves out the pipe to it, which obstandby's clients do not have.
        commit: async () => Number(/Time: ([\d.]+) ms/.exec(await query(`\\timing on\n${update()}`))?.[1]),
        close: query.end,
      };
    },
    [Symbol.asyncDispose]: postgres[Symbol.asyncDispose],
  };
}
