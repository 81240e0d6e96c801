/** The command line and the operators' API against two real servers, as a script would use them. */
import { execFile } from 'node:child_process';
import { copyFileSync, cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { createConnection, type RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { CliCommand } from '../../src/cli/cli-command.ts';
import { addEveryCommand } from '../../src/cli/every-command.ts';
import { operations } from '../../src/api/operations.ts';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { writeSegment } from '../support/lone-site.ts';
import { credentials, infoOf, password, startTwoSites, tenant, type TwoSites } from '../support/two-sites.ts';
import { until } from '../support/wait.ts';

const program = fileURLToPath(new URL('../../bin/obstandby.js', import.meta.url));
/** Files of an archive that come and go while its server runs. */
const transient = /\/(watermarks|quiet|\.staging)\//;

interface Answer {
  readonly exitCode: number;
  readonly output: string;
  readonly errors: string;
}

function run(parameters: readonly string[], environment: NodeJS.ProcessEnv = {}): Promise<Answer> {
  // The command would warn of the variables that control the tests.
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('OBSTANDBY_'));
  const env = { ...Object.fromEntries(inherited), OBSTANDBY_PASSWORD: password, ...environment };
  return new Promise(resolve => {
    execFile(process.execPath, [program, ...parameters], { env }, (error, output, errors) =>
      resolve({ exitCode: error === null ? 0 : Number(error.code), output, errors }),
    );
  });
}

let sites: TwoSites;
let archive: string;

/** Runs a command with `--json` at a site; the output must be one JSON line. */
async function json(
  site: LocalSite,
  ...parameters: string[]
): Promise<{ exitCode: number; body: Record<string, unknown> }> {
  const { exitCode, output, errors } = await run([...parameters, '--config', site.configFile, '--json']);
  expect({ parameters, lines: output.trimEnd().split('\n').length, errors }).toEqual({
    parameters,
    lines: 1,
    errors: '',
  });
  return { exitCode, body: JSON.parse(output) as Record<string, unknown> };
}

beforeAll(async () => {
  sites = await startTwoSites();
  archive = join(sites.directory, 'archive');
});

afterAll(async () => {
  await sites.close();
});

describe('help', () => {
  const commandsIn = (help: string): string[] =>
    (help.match(/(?<=^ {2})[a-z][a-z-]*/gm) ?? []).filter(name => name !== 'help').sort();

  test('every command tells what it does, with an example and --json', async () => {
    const { output } = await run(['--help']);
    expect(output).toContain('Exit codes:\n  0  success\n  1  failed');
    // In this process: one process for each command would starve the servers of other tests.
    const program = new CliCommand('obstandby');
    addEveryCommand(program);
    expect(commandsIn(output.split('After a mistake')[0])).toEqual(
      program.commands.map(command => command.name()).sort(),
    );
    const helpsBelow = (command, path) => {
      if (command.commands.length > 0)
        return command.commands.flatMap(child => helpsBelow(child, `${path} ${child.name()}`.trim()));
      let text = '';
      command.configureOutput({ writeOut: part => void (text += part) }).outputHelp();
      return [{ path, text }];
    };
    const helps = helpsBelow(program, '');
    expect(helps.map(({ path }) => path)).toContain('cluster arbiter add');
    const incomplete = helps.filter(
      ({ path, text }) =>
        !/Examples?:\n\s+\S/.test(text) || (path !== 'completion' && !text.includes('--json')),
    );
    expect(incomplete.map(({ path }) => path)).toEqual([]);
  });
});

describe('commands with --json', () => {
  test('an archive is set, started, backed up to, restored from, deferred and stopped', async () => {
    const { a, b } = sites;
    const uri = `file://${archive}?create=true`;
    expect((await json(a, 'archive', 'dest', tenant, uri)).exitCode).toBe(0);
    expect((await json(a, 'backup', tenant)).body).toMatchObject({
      error: { code: 'OBS_ARCHIVE_NOT_RUNNING' },
    });
    expect(existsSync(join(archive, 'backup'))).toBe(false);
    for (const command of [
      ['archive', 'start', tenant],
      ['archive', 'defer', tenant],
      ['archive', 'enable', tenant],
    ])
      expect(await json(a, ...command)).toMatchObject({ exitCode: 0, body: { ok: true, tenant } });
    await writeSegment(a, tenant);
    expect((await json(a, 'backup', tenant)).body).toMatchObject({
      ok: true,
      tenant,
      backupId: expect.any(String),
    });
    await until(
      'archived',
      () => infoOf(a),
      info => info.archive?.state === 'DOING' && (info.archive.archivedLsn ?? 0) > 0,
    );
    expect((await json(a, 'archive', 'status', tenant)).body).toMatchObject({ state: 'DOING', roundId: 1 });
    const sound = { exitCode: 0, body: { ok: true, tenant, problems: [], holes: [] } };
    expect(await json(a, 'archive', 'verify', tenant)).toMatchObject(sound);
    expect(await json(a, 'archive', 'verify', '--from', `file://${archive}`)).toMatchObject(sound);
    expect((await json(a, 'archive', 'verify')).exitCode).toBe(2);
    expect(await json(a, 'archive', 'purge', tenant, '--keep', '7d', '--plan')).toMatchObject({
      exitCode: 0,
      body: { ok: true, tenant, planOnly: true, keptBackup: null, segments: 0 },
    });
    expect((await json(b, 'restore', 'again', '--from', `file://${archive}`)).body).toEqual({
      ok: true,
      tenant: 'again',
    });
    expect((await json(b, 'tenant', 'drop', 'again', '--force')).exitCode).toBe(0);
    const copy = `${archive}-damaged`;
    cpSync(archive, copy, { recursive: true, filter: path => !transient.test(path) });
    const segments = readdirSync(copy, { recursive: true, encoding: 'utf8' }).filter(name =>
      /round-.*\/stream-.*\/./.test(name),
    );
    rmSync(join(copy, segments[0] ?? ''));
    expect(await json(a, 'archive', 'verify', '--from', `file://${copy}`)).toMatchObject({
      exitCode: 1,
      body: { ok: false, problems: [expect.any(String)], error: { code: 'OBS_ARCHIVE_UNSOUND' } },
    });
    rmSync(copy, { recursive: true });
  });

  test('a switchover prints its result, and its steps with their titles and site names as progress', async () => {
    const { a, b } = sites;
    const shown = await run(['switchover', tenant, '--config', b.configFile]);
    expect(shown).toMatchObject({ exitCode: 0 });
    expect(shown.output).toMatch(/orders is now primary at this site, epoch 2/);
    expect(shown.errors).toMatch(/✓ site-b: T1 make the primary a standby — sealed at LSN \d+ by site-a/);
    expect(shown.errors).not.toMatch(/[0-9a-f]{8}-[0-9a-f]{4}-/);
    expect((await json(a, 'switchover', tenant)).exitCode).toBe(0);
    await until(async () => (await infoOf(b)).standby?.syncStatus === 'NORMAL');
  });

  test('a configuration is checked, benches are listed', async () => {
    const { a } = sites;
    expect((await json(a, 'server', '--check')).body).toMatchObject({ ok: true });
    const retired = { OBSTANDBY_ROLE_RESTART_FENCING: 'off' };
    expect(await run(['server', '--check', '--config', a.configFile], retired)).toMatchObject({
      exitCode: 0,
      output: expect.stringContaining('OBSTANDBY_ROLE_RESTART_FENCING is retired'),
    });
    const benches = await run(['bench', '--json']);
    expect((JSON.parse(benches.output) as unknown[]).length).toBeGreaterThan(0);
  });
});

describe('exit codes', () => {
  test.each([
    { code: 0, why: 'done', parameters: ['server', '--sample'] },
    { code: 1, why: 'failed', parameters: ['dump', '/nowhere'] },
    { code: 2, why: 'an unknown option', parameters: ['status', '--sideways'] },
    { code: 2, why: 'an unknown command', parameters: ['statsu'] },
    { code: 2, why: 'no server named', parameters: ['status'] },
    {
      code: 2,
      why: 'a configuration that is not there',
      parameters: ['status', '--config', '/nowhere.yaml'],
    },
  ])('$code for $why: $parameters', async ({ code, parameters }) => {
    const { exitCode, errors } = await run(parameters, { OBSTANDBY_CONFIG: undefined });
    expect({ exitCode, isExplained: code === 0 || errors.length > 10 }).toEqual({
      exitCode: code,
      isExplained: true,
    });
  });

  test('2 for a duration that is none, 3 for a guard that refuses', async () => {
    const at = ['--config', sites.a.configFile];
    expect((await run(['failover', tenant, '--max-lag', 'soon', ...at])).exitCode).toBe(2);
    const refused = await run(['failover', tenant, '--config', sites.b.configFile]);
    expect(refused.exitCode).toBe(3);
    expect(refused.errors).toMatch(/^OBS_ROLE_\w+: .*\n {2}→ /);
  });

  test('5 when the server goes away in the middle, with the advice to look and resume', async () => {
    const server = createServer((request, response) => {
      if (request.method === 'GET') response.end(JSON.stringify({ siteNames: {} }));
      else request.socket.destroy();
    });
    await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve));
    const { port } = server.address() as { port: number };
    const { exitCode, errors } = await run(['resume', tenant, '--server', `127.0.0.1:${port}`], {
      OBSTANDBY_TOKEN: 'x',
    });
    server.close();
    expect(exitCode).toBe(5);
    expect(errors).toMatch(/OBS_API_OUTCOME_UNKNOWN: .*\n.*obstandby resume/);
  });
});

test('completion in a real bash offers commands, options, choices and, where nothing fits, files', async () => {
  const complete = (...words: string[]): Promise<string[]> =>
    new Promise((resolve, reject) => {
      const script = [
        `source <("${process.execPath}" "${program}" completion bash)`,
        `COMP_WORDS=(obstandby ${words.map(word => `'${word}'`).join(' ')}); COMP_CWORD=${words.length}`,
        '_obstandby; printf "%s\\n" "${COMPREPLY[@]}"; complete -p obstandby',
      ].join('\n');
      execFile('bash', ['-uc', script], (error, output) => {
        if (error !== null) reject(error);
        const lines = output.trim().split('\n');
        expect(lines.pop()).toBe('complete -o default -F _obstandby obstandby');
        resolve(lines.filter(line => line !== ''));
      });
    });
  expect(await complete('sw')).toEqual(['switchover']);
  expect(await complete('tenant', 'c')).toEqual(['create', 'checkpoint']);
  expect(await complete('tenant', 'create', 'orders', '--if')).toEqual(['--if-not-exists']);
  expect(await complete('switchover', '--config', 'status', 'orders', '--pl')).toEqual(['--plan']);
  expect(await complete('demo', '--archive', '')).toEqual(['file', 's3']);
  expect(await complete('completion', 'z')).toEqual(['zsh']);
  expect(await complete('status', '--config', '')).toEqual([]);
  expect(await complete('dump', '')).toEqual([]);
});

describe('the operators’ API', () => {
  const call = (path: string, init: RequestInit = {}): Promise<Response> =>
    fetch(`http://${sites.a.addresses.httpAddress}${path}`, init);
  const bearer = (token: string): RequestInit => ({ headers: { authorization: `Bearer ${token}` } });
  const token = (): string => readFileSync(join(sites.a.dataDirectory, 'http.token'), 'utf8').trim();

  test('answers nobody without the token, but says that it lives', async () => {
    expect(await (await call('/health')).json()).toEqual({ ok: true, state: 'SERVING', tenantsNotOpen: 0 });
    for (const path of ['/metrics', '/api/v1'])
      for (const init of [{}, bearer(''), bearer('x'.repeat(token().length)), bearer(`${token()}0`)])
        expect((await call(path, init)).status).toBe(401);
    const refused = await call('/api/v1/tenant-drop', {
      method: 'POST',
      body: JSON.stringify({ name: tenant, force: true }),
    });
    expect(refused.status).toBe(401);
    expect(await refused.json()).toMatchObject({ kind: 'error', error: { code: 'OBS_API_UNAUTHORIZED' } });
    expect((await infoOf(sites.a)).name).toBe(tenant);
  });

  test('lists its verbs, and refuses unknown ones and wrong arguments by name', async () => {
    const about = (await (await call('/api/v1', bearer(token()))).json()) as { verbs: { verb: string }[] };
    expect(about.verbs.map(({ verb }) => verb).sort()).toEqual(Object.keys(operations).sort());
    await expect(sites.a.api.call('tenant-fly' as 'tenant-list', {})).rejects.toMatchObject({
      code: 'OBS_API_NO_SUCH_VERB',
    });
    const wrong = sites.a.api.call('tenant-create', { name: 7, colour: 'red' } as never);
    await expect(wrong).rejects.toMatchObject({
      code: 'OBS_API_ARGUMENTS',
      message: expect.stringMatching(/name.*colour/s),
    });
  });

  test('metrics tell a primary from a standby, with units in their names', async () => {
    const [a, b] = await Promise.all([sites.a.api.metrics(), sites.b.api.metrics()]);
    expect(a).toContain(`obstandby_tenant_primary{tenant="${tenant}"} 1`);
    expect(b).toContain(`obstandby_tenant_primary{tenant="${tenant}"} 0`);
    expect(b).toMatch(/^obstandby_standby_apply_lag_seconds\{tenant="orders"\} [\d.e-]+$/m);
    expect(a).not.toContain('obstandby_standby_apply_lag_seconds{');
    expect(a).toContain('process_resident_memory_bytes');
  });
});

test('a changed configuration takes effect where a key is reloadable, is said where it is not, and never half', async () => {
  const { a } = sites;
  const log = (): string => readFileSync(join(a.directory, 'server.log'), 'utf8');
  const before = readFileSync(a.configFile, 'utf8');
  const change = (sql: object, rest: object): void => {
    const config = parse(before) as { sql: object };
    writeFileSync(a.configFile, stringify({ ...config, ...rest, sql: { ...config.sql, ...sql } }));
  };
  const rows = async (): Promise<number | string> => {
    const connection = await createConnection({ host: '127.0.0.1', port: a.sqlPort, ...credentials });
    try {
      const [found] = await connection.query<RowDataPacket[]>(
        'SELECT 1 UNION ALL SELECT 2 UNION ALL SELECT 3',
      );
      return found.length;
    } catch (error) {
      return (error as { sqlMessage?: string }).sqlMessage ?? String(error);
    } finally {
      connection.destroy();
    }
  };
  expect(await rows()).toBe(3);
  change({ resultRowsMax: 2, workers: 3 }, {});
  await until(
    'the mistake is told',
    async () => log(),
    text => text.includes('the changed configuration was not applied'),
  );
  expect(log()).toContain('sql.workers: unknown key');
  expect(await rows()).toBe(3);

  change({ resultRowsMax: 2 }, { logLevel: 'warn', tenant: { stuckMs: 100_000 } });
  await until('the limit holds', rows, found => found !== 3);
  expect(log()).toContain('"keys":["tenant.stuckMs"]');
  expect(log().match(/"msg":"configuration changes applied"/g)?.length).toBe(1);

  writeFileSync(a.configFile, before);
  await until('the limit is gone', rows, found => found === 3);
  // Said at level info, which was off: the level took effect as well, also for loggers made before.
  expect(log().match(/"msg":"configuration changes applied"/g)?.length).toBe(1);
});

describe('dump', () => {
  const filesBelow = (directory: string): string[] =>
    readdirSync(directory, { recursive: true, withFileTypes: true })
      .filter(entry => entry.isFile())
      .map(entry => join(entry.parentPath, entry.name));
  const dump = async (
    file: string,
  ): Promise<{ exitCode: number; records: Record<string, unknown>[]; text: string }> => {
    const [lines, text] = await Promise.all([run(['dump', file, '--json']), run(['dump', file])]);
    expect(text.exitCode).toBe(lines.exitCode);
    const records = lines.output
      .trim()
      .split('\n')
      .map(line => JSON.parse(line) as Record<string, unknown>);
    return { exitCode: lines.exitCode, records, text: text.output };
  };
  const tenantFiles = (): string[] =>
    filesBelow(join(sites.a.dataDirectory, 'tenants')).filter(file => !file.includes('/tenants/1/'));
  const one = (files: readonly string[], ending: RegExp): string =>
    files.find(file => ending.test(file)) ?? String(ending);

  test('prints a clog block, a meta image and a checkpoint record of a running site', async () => {
    for (const ending of [/\.clog$/, /\/log\/meta$/, /\/db\/checkpoint$/]) {
      const { exitCode, records, text } = await dump(one(tenantFiles(), ending));
      expect({ ending, exitCode, lines: records.length > 0 }).toEqual({ ending, exitCode: 0, lines: true });
      expect(text.length).toBeGreaterThan(20);
    }
  });

  test('prints every kind of object of its archive', async () => {
    const endings = {
      manifest: /\/manifest\/\d+$/,
      segment: /\/stream-[^/]+\/[^/]+$/,
      backup: /\/backup\/[^/]+\/record$/,
      'backup-piece': /\/backup\/[^/]+\/piece-[^/]+$/,
      catalogue: /\/catalogue\/.+$/,
      head: /\/head$/,
      format: /\/format$/,
      'archive-id': /\/archive-id[^/]*$/,
    };
    const all = filesBelow(archive);
    for (const [kind, ending] of Object.entries(endings)) {
      const { exitCode, records, text } = await dump(one(all, ending));
      expect({ ending, exitCode, records }).toMatchObject({ ending, exitCode: 0, records: [{ kind }] });
      expect(text.length).toBeGreaterThan(20);
    }
    for (const file of all.filter(each => each.includes('/events/') && !transient.test(each)))
      expect((await dump(file)).records).toMatchObject([{ kind: 'events' }]);
    const others = all.filter(
      file => ![transient, /\/events\//, ...Object.values(endings)].some(ending => ending.test(file)),
    );
    for (const file of others) expect((await dump(file)).records).toMatchObject([{ kind: 'format' }]);
  });

  test('says where a clog block is damaged, and ends with 1', async () => {
    const copy = join(sites.directory, 'damaged.clog');
    copyFileSync(one(tenantFiles(), /\.clog$/), copy);
    const bytes = readFileSync(copy);
    const firstGroup = bytes.findIndex((byte, at) => at >= 4096 && byte !== 0);
    const inItsPayload = firstGroup + 45;
    bytes[inItsPayload] = (bytes[inItsPayload] ?? 0) ^ 0xff;
    writeFileSync(copy, bytes);
    expect((await dump(copy)).exitCode).toBe(1);
  });
});
