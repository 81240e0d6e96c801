/** What `sql.continuity` adds to a request, counted in commits and round trips. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { proxyCommand } from '../../../src/mysql/proxy-frames.ts';
import { startWorld, type World } from '../../sim/continuity/world.ts';

const insert = 'INSERT INTO entry (n) VALUES (1)';
const select = 'SELECT count(*) FROM entry';

let on: World;
let off: World;
beforeAll(async () => {
  [on, off] = [await startWorld(), await startWorld({}, false)];
  for (const { mysql, libsql } of [on, off]) {
    await mysql.query(insert);
    await libsql.execute(select);
  }
});
afterAll(() => Promise.all([on.stop(), off.stop()]));

type Request = (world: World) => Promise<unknown>;

const session =
  (...statements: string[]): Request =>
  async world => {
    await using client = await world.connect();
    for (const statement of statements) await client.query(statement);
  };

async function costOf(world: World, request: Request) {
  const { codes } = world.relay;
  const { appended } = world.server.site.log;
  codes.length = 0;
  appended.length = 0;
  await request(world);
  // An id has no response.
  const commands = codes.filter(code => code !== proxyCommand.identify);
  const commits = appended.filter(({ kind }) => kind === 'redo').length;
  return { commands, commits, ids: codes.length - commands.length };
}

test.each<[string, number, Request]>([
  ['a login and one write', 1, session(insert)],
  ['a login and one transaction', 1, session('BEGIN', insert, insert, 'COMMIT')],
  ['a libSQL write', 1, ({ libsql }) => libsql.execute(insert)],
  ['a libSQL batch', 1, ({ libsql }) => libsql.batch([insert, insert], 'write')],
  ['a login and one read', 0, session(select)],
  ['a transaction that only reads', 0, session('BEGIN', select, 'COMMIT')],
  ['a libSQL read', 0, ({ libsql }) => libsql.execute(select)],
])('%s takes %i commits, and the round trips that it takes without the key', async (_, commits, request) => {
  const plain = await costOf(off, request);
  expect(plain).toMatchObject({ commits, ids: 0 });
  expect(await costOf(on, request)).toEqual({ ...plain, ids: commits });
});
