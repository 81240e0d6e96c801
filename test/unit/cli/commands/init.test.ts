import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { CliCommand } from '../../../../src/cli/cli-command.ts';
import { addInit } from '../../../../src/cli/commands/init.ts';
import { checkedArchive, firstSysPassword, readConfig } from '../../../../src/server/config/server-config.ts';

let parent: string;
beforeEach(() => void (parent = mkdtempSync(join(tmpdir(), 'obstandby-init-'))));
afterEach(() => {
  rmSync(parent, { recursive: true });
  vi.restoreAllMocks();
});

async function init(...words: string[]) {
  const lines: string[] = [];
  for (const stream of ['log', 'error'] as const)
    vi.spyOn(console, stream).mockImplementation(line => void lines.push(line));
  const program = new CliCommand('obstandby');
  addInit(program);
  await program.parseAsync(['init', ...words], { from: 'user' });
  const { exitCode } = process;
  process.exitCode = 0;
  return { exitCode, text: lines.join('\n') };
}

test('the configuration has production settings, and the password is private and not printed', async () => {
  const [site, archive] = [join(parent, 'my site'), join(parent, 'night #1')];
  const { exitCode, text } = await init(site, '--archive', archive, '--port', '3881', '--libsql');
  expect(exitCode, text).toBe(0);
  const config = readConfig(join(site, 'obstandby.yaml'));
  expect(config).toMatchObject({
    clusterName: 'my_site',
    dataDirectory: join(site, 'data'),
    sql: { host: '127.0.0.1', port: 3881 },
    http: { port: 3886 },
    libsql: { host: '127.0.0.1', port: 3890 },
    archive: { location: `file://${parent}/night%20#1` },
    jobs: { retentionMs: 14 * 86_400_000 },
    tenant: { collation: 'utf8mb4_0900_ai_ci', warmMax: 200 },
  });
  expect(existsSync(archive)).toBe(true);
  expect(readdirSync(site).map(name => statSync(join(site, name)).mode & 0o777)).toEqual([0o600, 0o600]);
  expect(firstSysPassword(config)).toMatch(/^[\w-]{32}$/);
  expect(text).not.toContain(firstSysPassword(config));
  expect(text).toContain(`cd '${site}' && obstandby server`);
});

test('without an archive it says that there are no backups, and a numeric name stays text', async () => {
  expect((await init(parent, '--name', '2026')).text).toContain('no backups');
  expect(readConfig(join(parent, 'obstandby.yaml'))).toMatchObject({
    clusterName: '2026',
    libsql: { port: null },
    archive: { location: null },
  });
});

test('the keys of a bucket are stored and not printed', async () => {
  const { exitCode, text } = await init(
    parent,
    '--archive',
    's3://backups/a?access_id=id&access_key=hunter2',
  );
  expect(exitCode, text).toBe(0);
  expect(text).not.toContain('hunter2');
  expect(readConfig(join(parent, 'obstandby.yaml')).archive.location).toContain('hunter2');
});

test.each(['obstandby.yaml', 'sys.password'])('an existing %s stops it', async name => {
  writeFileSync(join(parent, name), 'mine');
  expect(await init(parent)).toMatchObject({ exitCode: 2, text: expect.stringContaining(`${name} exists`) });
  expect(readdirSync(parent)).toEqual([name]);
  expect(readFileSync(join(parent, name), 'utf8')).toBe('mine');
});

test.each([
  ['--keep', '14'],
  ['--keep', '5s'],
  ['--port', '70000'],
  ['--name', 'a b'],
  ['--archive', 'backups'],
  ['--archive', 's3://backups?colour=red'],
])('%s %s is refused before anything is written', async (...words) => {
  expect((await init(join(parent, 'site'), ...words)).exitCode).toBe(2);
  expect(readdirSync(parent)).toEqual([]);
});

test('an archive that contains the data directory is refused', async () => {
  expect((await init(parent, '--archive', parent)).text).toContain('must not contain each other');
  expect(readdirSync(parent)).toEqual([]);
});

test('--cluster and --encrypt make their secrets, and the directory is a cluster of one', async () => {
  const site = join(parent, 'r&d');
  expect(await init(site, '--encrypt')).toMatchObject({ exitCode: 2 });
  expect(await init(site, '--encrypt', '--archive', 's3://backups?key_file=/key')).toMatchObject({
    exitCode: 2,
  });
  const words = [site, '--cluster', '--encrypt', '--archive', './archive'];
  writeFileSync(join(parent, 'file'), '');
  expect((await init(...words, '--data', join(parent, 'file'))).exitCode).not.toBe(0);
  expect(await init(...words)).toMatchObject({ exitCode: 0, text: expect.stringContaining('Keep a copy') });
  const config = readConfig(join(site, 'obstandby.yaml'));
  expect(checkedArchive(config).keyFile).toBe(config.archive.sharedKeyFile);
  for (const file of [config.archive.sharedKeyFile, config.cluster.secretFile])
    expect(statSync(file).mode & 0o777).toBe(0o600);
  expect(readFileSync(join(site, 'data/cluster.json'), 'utf8')).toContain('127.0.0.1:2885');
});
