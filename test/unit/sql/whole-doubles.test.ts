/**
 * The rule for whole DOUBLE parameters: the session's, the tenant's own, and the one that it inherits from
 * its site.
 */
import { createConnection } from 'mysql2/promise';
import { expect, onTestFinished, test, vi } from 'vitest';
import { BindingRecorder } from '../../../src/server/inherited-binding.ts';
import { firstRow, writeInternally } from '../../../src/sql/internal-session.ts';
import { readWholeDoubles } from '../../../src/sql/whole-doubles.ts';
import { rootPassword } from '../../support/front-end.ts';
import { startWholeFrontEnd } from '../../support/whole-front-end.ts';

async function start(age: 'new' | 'old') {
  const inheritedWholeDoubles = vi.fn().mockReturnValue('integer');
  const server = await startWholeFrontEnd();
  onTestFinished(() => server.stop());
  Object.assign(server.tenant, { inheritedWholeDoubles });
  const { engine } = server.site;
  if (age === 'old')
    await writeInternally(engine, session => firstRow(session, 'DROP TABLE __obs_whole_doubles'));
  /** Returns the text of a bound 5 on a new connection, and the rule that the connection reports. */
  async function bound(...statements: string[]): Promise<unknown> {
    const login = { host: '127.0.0.1', port: server.port, user: 'root@acme', password: rootPassword };
    const client = await createConnection({ ...login, rowsAsArray: true });
    onTestFinished(() => client.destroy());
    for (const sql of ["SET ob_sql_dialect = 'sqlite'", ...statements]) await client.query(sql);
    const [text] = await client.execute('SELECT CAST(? AS TEXT)', [5]);
    const [rule] = await client.query('SELECT @@ob_whole_doubles');
    return [text, rule].flat(2);
  }
  return { engine, inheritedWholeDoubles, bound };
}

test('a new tenant binds an INTEGER for mysql2 at any site, until a session or the tenant chooses otherwise', async () => {
  const { bound } = await start('new');
  expect(await bound("SET ob_whole_doubles = 'REAL'")).toEqual(['5.0', 'real']);
  expect(await bound()).toEqual(['5', 'auto']);
  await bound("SET GLOBAL ob_whole_doubles = 'real'");
  expect(await bound()).toEqual(['5.0', 'real']);
  await bound("SET GLOBAL ob_whole_doubles = 'integer'");
  expect(await bound()).toEqual(['5', 'integer']);
  await expect(bound("SET GLOBAL ob_whole_doubles = 'text'")).rejects.toMatchObject({ errno: 1231 });
});

test("an old tenant has its site's rule, and a statement waits until that is known", async () => {
  const { bound, inheritedWholeDoubles } = await start('old');
  for (let count = 0; count < 5; count++) inheritedWholeDoubles.mockReturnValueOnce(null);
  expect(await bound()).toEqual(['5', 'integer']);
  inheritedWholeDoubles.mockReturnValue('real');
  expect(await bound()).toEqual(['5.0', 'real']);
});

test.each([
  ['old', 'integer'],
  ['new', 'auto'],
] as const)(
  'at a site that binds integers, the primary of a tenant that is %s stores %s',
  async (age, rule) => {
    const { engine } = await start(age);
    const recorder = new BindingRecorder(() => [
      { engine, record: { id: 1002 }, leadership: { serves: true } },
    ]);
    await recorder.follow({ bindsIntegers: true, tenants: [{ tenantId: 1002, status: 'NORMAL' }] });
    expect(await readWholeDoubles(engine)).toBe(rule);
  },
);
