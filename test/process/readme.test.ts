/**
 * Follows the README's example word for word, in a network namespace of its own, where its ports are free.
 * A longer run adds more customers, and the manual's libSQL client across a switchover.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import Database from 'better-sqlite3';
import { expect, onTestFinished, test } from 'vitest';
import { blocksOf } from '../deploy/manual.ts';
import { isPresent } from '../support/requirement.ts';
import type { Temperature } from '../support/temperature.ts';

const root = join(import.meta.dirname, '../..');
const isolated = ['--net', '--map-root-user', 'bash', '-c'];
const canIsolate = () => spawnSync('unshare', [...isolated, 'ip link set lo up']).status === 0;

const [adopt, standby, disaster, ...others] = blocksOf(join(root, 'README.md'), 'Example');
const [proxy, application] = blocksOf(join(root, 'docs/applications/clients.md'), 'libSQL clients');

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

inNamespace('the example reaches a write and a failover when it is pasted', async () => {
  expect(others).toEqual([]);
  const transcript = await runScript(newDirectory(), [adopt, standby, disaster]);
  expect(transcript).toMatch(/^1 +tea$/m);
});
inNamespace(
  '200 files are adopted, written across a switchover, and exported whole after the loss of their site',
  { timeout: 900_000 },
  () => followExample(200, 'warm'),
);
inNamespace('the example also works when its tenants have become cold', () => followExample(20, 'cold'));

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-readme-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  return directory;
}

/** Returns what the commands have printed. All of them must succeed. */
async function runScript(directory: string, commands: readonly string[]): Promise<string> {
  const script = [
    'exec 2>&1; ip link set lo up',
    `trap 'echo "@failed $? $BASH_COMMAND"; tail -n 20 *.log; kill -9 0' ERR`,
    ...commands,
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
  });
  await once(shell, 'close');

  const marks = transcript.match(/^@.*/gm) ?? [];
  console.log(marks.join('\n'));
  expect(marks.at(-1)).toBe('@finished');
  return transcript;
}

async function followExample(count: number, temperature: Temperature): Promise<void> {
  const names = Array.from({ length: count - 1 }, (_, index) => `customer${index}`);
  const ifCold = (line: string) => (temperature === 'cold' ? line : '');
  const directory = newDirectory();
  makeCustomers(join(directory, 'files'), names);
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'));
  writeFileSync(join(directory, 'app.mjs'), application + writeLoop);
  const transcript = await runScript(directory, [
    ifCold('export OBSTANDBY_TENANT_COOL_AFTER_MS=3000'),
    adopt,
    'obstandby adopt ../files',
    standby,
    proxy,
    untilProtected(count),
    ifCold(untilCold('')),
    'node ../app.mjs & application=$!',
    'until [ -e writing ]; do kill -0 $application; sleep 0.1; done',
    'obstandby switchover acme --config oslo/obstandby.yaml',
    'touch switched; wait $application',
    ifCold(untilCold('acme')),
    disaster,
    'obstandby tenant export --all --to ../copies --config oslo/obstandby.yaml',
  ]);

  const copies = join(directory, 'copies');
  expect(readdirSync(copies).sort()).toEqual(['acme', ...names].map(name => `${name}.db`).sort());
  for (const name of names)
    expect(rowsOf(join(copies, `${name}.db`)), name).toEqual(rowsOf(join(directory, 'files', `${name}.db`)));
  const written = Number(/^@written (\d+)/m.exec(transcript)?.[1]);
  expect(written).toBeGreaterThan(2);
  const items = ['tea', 'coffee', ...Array.from({ length: written - 1 }, (_, index) => `row ${index + 2}`)];
  expect(rowsOf(join(copies, 'acme.db'))).toEqual(
    items.map((item, index) => ({ id: BigInt(index + 1), item })),
  );
}
