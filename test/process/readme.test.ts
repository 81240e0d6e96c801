/**
 * Follows the README's example word for word, in a network namespace of its own, where its ports are free.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import Database from 'better-sqlite3';
import { expect, onTestFinished, test } from 'vitest';
import { isPresent } from '../support/requirement.ts';
import type { Temperature } from '../support/temperature.ts';

const root = join(import.meta.dirname, '../..');
const isolated = ['--net', '--map-root-user', 'bash', '-c'];
const canIsolate = () => spawnSync('unshare', [...isolated, 'ip link set lo up']).status === 0;

const example = readFileSync(join(root, 'README.md'), 'utf8').split('\n## Example\n')[1].split('\n## ')[0];
const blocks = [...example.matchAll(/^```\w+\n(.*?)^```$/gms)].map(match => match[1]);

/** Repeats the example's write, without retries, until the switchover is over. */
const writeLoop = `
import { existsSync, writeFileSync } from 'node:fs';
let written = 1;
const write = () => db.execute({ sql: 'INSERT INTO orders (item) VALUES (?)', args: [\`row \${++written}\`] });
writeFileSync('writing', '');
while (!existsSync('switched')) await write();
await write();
console.log('@written', written);
`;

/** What a reader does by looking at `status`. */
const untilProtected = (count: number) => `
until obstandby status --json | node -e '
  const { site, mistake } = JSON.parse(fs.readFileSync(0, "utf8")).survival;
  process.exitCode = site.counts.yes === ${count} && mistake.counts.yes === ${count} ? 0 : 1'
do sleep 2; done
echo "@protected after $SECONDS s"
until grep -qs '^ready' app.log; do sleep 1; done`;

/** What a reader does by coming back later. The application's tenant is warm once it has connected. */
const untilCold = (except: string) => `
until obstandby status --json | node -e '
  const { tenants } = JSON.parse(fs.readFileSync(0, "utf8"));
  process.exitCode = tenants.every(({ name, cold }) => cold || name === "${except}") ? 0 : 1'
do [ $SECONDS -lt 240 ]; sleep 2; done
echo "@cold after $SECONDS s"`;

function rowsOf(path: string) {
  const database = new Database(path, { readonly: true });
  const rows = database.prepare('SELECT * FROM orders ORDER BY id').safeIntegers().all();
  database.close();
  return rows;
}

function makeCustomers(folder: string, names: readonly string[]) {
  mkdirSync(folder);
  for (const [index, name] of names.entries()) {
    const database = new Database(join(folder, `${name}.db`));
    database.pragma(`journal_mode = ${index % 2 === 0 ? 'WAL' : 'DELETE'}`);
    database.pragma('synchronous = OFF');
    database.exec(`CREATE TABLE orders (id INTEGER PRIMARY KEY, item TEXT, price REAL, photo BLOB);
      INSERT INTO orders (item, price, photo) SELECT '${name}', value / 4.0, randomblob(100) FROM json_each('[1, 2, 3]')`);
    database.close();
  }
}

const inNamespace = test.skipIf(!isPresent("the README's example", ['a network namespace'], canIsolate));

inNamespace(
  '200 files are adopted, written across a switchover, and exported whole after the loss of their site',
  { tags: 'shard2', timeout: 900_000 },
  () => followExample(200, 'warm'),
);
inNamespace('the example also works when its tenants have become cold', { tags: 'shard3' }, () =>
  followExample(20, 'cold'),
);

async function followExample(count: number, temperature: Temperature): Promise<void> {
  const names = ['acme', ...Array.from({ length: count - 1 }, (_, index) => `customer${index}`)];
  const ifCold = (line: string) => (temperature === 'cold' ? line : '');
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-readme-'));
  const [adopt, _status, invite, application, switchover, disaster, ...others] = blocks;
  expect(others).toEqual([]);
  makeCustomers(join(directory, 'customers'), names);
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'));
  writeFileSync(join(directory, 'app.mjs'), application + writeLoop);
  const script = [
    'exec 2>&1; ip link set lo up',
    `trap 'echo "@failed $? $BASH_COMMAND"; tail -n 20 *.log; kill -9 0' ERR`,
    ifCold('export OBSTANDBY_TENANT_COOL_AFTER_MS=3000'),
    adopt,
    invite,
    untilProtected(count),
    ifCold(untilCold('')),
    'node app.mjs & application=$!',
    'until [ -e writing ]; do kill -0 $application; sleep 0.1; done',
    switchover,
    'touch switched; wait $application',
    ifCold(untilCold('acme')),
    disaster,
    'echo @finished; kill -9 0',
  ].join('\n');
  const path = [join(root, 'bin'), dirname(process.execPath), process.env['PATH']].join(delimiter);
  // The shell leads its own process group, so that its servers end with it.
  const shell = spawn('unshare', [...isolated, script], {
    cwd: directory,
    detached: true,
    stdio: ['ignore', 'pipe', 'inherit'],
    env: { ...process.env, PATH: path, TMPDIR: directory, NO_COLOR: '1' },
  });
  let transcript = '';
  shell.stdout.setEncoding('utf8').on('data', (text: string) => (transcript += text));
  onTestFinished(({ task }) => {
    if (task.result?.state === 'fail') console.error(transcript);
    const isRunning = shell.signalCode === null && shell.exitCode === null;
    if (isRunning && shell.pid !== undefined) process.kill(-shell.pid, 'SIGKILL');
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  });
  await once(shell, 'close');

  const marks = transcript.match(/^@.*/gm) ?? [];
  console.log(marks.join('\n'));
  expect(marks.at(-1)).toBe('@finished');
  expect(readdirSync(join(directory, 'copies')).sort()).toEqual(names.map(name => `${name}.db`).sort());
  const written = Number(/^@written (\d+)/m.exec(transcript)?.[1]);
  const added = Array.from({ length: written }, (_, index) => ({
    id: BigInt(4 + index),
    item: index === 0 ? 'tea' : `row ${index + 1}`,
    price: null,
    photo: null,
  }));
  expect(written).toBeGreaterThan(2);
  for (const name of names)
    expect(rowsOf(join(directory, 'copies', `${name}.db`)), name).toEqual([
      ...rowsOf(join(directory, 'customers', `${name}.db`)),
      ...(name === 'acme' ? added : []),
    ]);
}
