/** `bench interfaces` runs every kind of work, and obstandby's results are those of its peers. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { interfacesBench } from '../../src/lab/bench/interfaces/interfaces.ts';
import { program } from '../../src/lab/local-process.ts';
import { isPresent } from '../support/requirement.ts';

const bench = (...words: string[]) => promisify(execFile)(process.execPath, [program, 'bench', ...words]);

test.skipIf(!isPresent('bench interfaces', ['mysqld', 'mysql', 'mysqldump', 'sqlite3']))(
  'each kind of work is timed, and all but status are compared with a peer',
  { timeout: 240_000 },
  async () => {
    const { figures } = JSON.parse((await bench('interfaces', '--small')).stdout);
    const workWith = (figure: string) =>
      new Set(Object.keys(figures).flatMap(name => (name.endsWith(figure) ? name.split('.', 1) : [])));
    const parts = new Set(interfacesBench.parts);
    expect(workWith('.ms.median')).toEqual(parts);
    expect(parts.difference(workWith('.ratio.median'))).toEqual(new Set(['status']));
    expect(figures['orm.libsql.16-clients.ratio.median']).toBeGreaterThan(0);
    expect(figures.wrongResults).toBe(0);
  },
);

test.for([
  ['interfaces', /--only must name some of point-read, .*, not 'bacth'/],
  ['commit', /'commit' has no parts/],
] as const)('--only is refused if %s has no such part', async ([name, message]) => {
  await expect(bench(name, '--only', 'login,bacth')).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringMatching(message),
  });
});

test('a run fails if it lacks a program for the work that --only names', async () => {
  const words = [program, 'bench', 'interfaces', '--only', 'dump'];
  await expect(
    promisify(execFile)(process.execPath, words, { env: { PATH: '/nonexistent' } }),
  ).rejects.toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/the part 'dump' cannot run, because mysqldump is not on the PATH/),
  });
});
