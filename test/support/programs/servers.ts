/** Starts a MySQL server, and a tenant in this process, for programs to run on. */
import { statfsSync } from 'node:fs';
import { rootPassword } from '../front-end.ts';
import { MysqlServer } from '../mysql-server.ts';
import { startWholeFrontEnd } from '../whole-front-end.ts';
import { Side } from './side.ts';

export interface Sides {
  readonly mysql: Side;
  readonly ours: Side;
}

export async function startSides(): Promise<Sides & AsyncDisposable> {
  // A program spends most of its time on changes of the schema, which are much faster in memory.
  const { bavail, bsize } = statfsSync('/dev/shm');
  if (bavail * bsize > 2 ** 30) process.env['TMPDIR'] = '/dev/shm';
  await using stack = new AsyncDisposableStack();
  const server = stack.adopt(await MysqlServer.start(), each => each.stop());
  const tenant = stack.adopt(await startWholeFrontEnd(), each => each.stop());
  const root = await server.connect({ multipleStatements: true });
  await root.query(`CREATE DATABASE acme;
    SET GLOBAL innodb_flush_log_at_trx_commit = 0, GLOBAL innodb_file_per_table = 0, GLOBAL innodb_stats_persistent = 0`);
  await root.end();
  const side = (port: number, user: string, password: string, settings: string): Side =>
    stack.adopt(new Side({ port, user, password, settings }), each => each.close());
  const mysql = side(server.port, 'root', '', "SET time_zone = '+00:00'");
  // A join may start a process, which takes long on a busy machine.
  const ours = side(tenant.port, 'root@acme', rootPassword, 'SET ob_query_timeout = 100000000');
  const started = stack.move();
  return { mysql, ours, [Symbol.asyncDispose]: () => started.disposeAsync() };
}
