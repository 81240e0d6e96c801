/** What real clients show for the parts of libSQL that the port lacks, and for a constraint. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createClient } from '@libsql/client';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { runScript } from '../../../src/sql/scripts/run-script.ts';
import { createToken, startLibsql, type TestLibsql } from '../../support/libsql-port.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
let port: TestLibsql;
let client: ReturnType<typeof createClient>;

beforeAll(async () => {
  server = await startWholeFrontEnd();
  port = await startLibsql(server.port);
  client = createClient({ url: port.url, authToken: await createToken(server, 'app') });
  await client.executeMultiple('CREATE TABLE t (a UNIQUE NOT NULL); INSERT INTO t VALUES (1)');
});
afterAll(async () => {
  client.close();
  await port.stop();
  await server.stop();
});

test('a WebSocket URL is refused with the URL to use', async () => {
  const other = createClient({ url: port.url.replace('http', 'ws') });
  await expect(other.execute('SELECT 1')).rejects.toThrow(/WebSockets .* not supported.*http:/);
  other.close();
});

test('an embedded replica is refused with the reason', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-replica-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  // The client blocks its thread while it syncs.
  const config = JSON.stringify({ url: `file:${directory}/copy.db`, syncUrl: port.url, authToken: 'any' });
  const script = `require('@libsql/client').createClient(${config}).sync()`;
  await expect(promisify(execFile)(process.execPath, ['-e', script])).rejects.toThrow(
    /embedded replicas .* Remove syncUrl/,
  );
});

const alterColumn = 'ALTER TABLE `t` ALTER COLUMN "a" TO "a" text NOT NULL';

test.each([
  ["CREATE VIEW v AS SELECT * FROM vector_top_k('i', '[1]', 3)", /in a view or a trigger; call it/],
  ['SELECT * FROM vector', /no such table: vector$/],
  [alterColumn, /drizzle-kit .* 'sqlite'/],
])('%s fails with %s', (sql, message) =>
  expect(client.execute(sql)).rejects.toMatchObject({
    code: 'SQLITE_ERROR',
    message: expect.stringMatching(message),
  }),
);

test.each(['sqlite', 'mysql'] as const)(
  "a migration in the dialect %s names libSQL's ALTER COLUMN",
  dialect =>
    expect(
      runScript(server.frontEnd, server.tenant, { sql: alterColumn, migration: 'tier', dialect }),
    ).rejects.toMatchObject({ code: 'OBS_SQL_LIBSQL_ALTER' }),
);

test.each(['1', 'NULL'])("at the level 0.6, inserting %s has libSQL's code", async value => {
  const sql = `INSERT INTO t VALUES (${value})`;
  for (const run of [
    () => client.execute(sql),
    () => client.batch([sql], 'write'),
    () => client.executeMultiple(sql),
  ])
    await expect(run()).rejects.toMatchObject({ code: 'SQLITE_CONSTRAINT' });
});
