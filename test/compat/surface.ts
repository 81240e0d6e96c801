/**
 * Lists the public names of a checkout, one per line. Routes, operations and metrics come from a running
 * process of each kind.
 */
import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Command } from 'commander';
import { parse, stringify } from 'yaml';
import type { ZodObject } from 'zod';
import type { CatalogueRow } from '../../src/base/error-kind.ts';
import { CliCommand } from '../../src/cli/cli-command.ts';
import { freePort } from '../../src/lab/free-port.ts';
import type { ViewTable } from '../../src/sql/views/view-types.ts';
import { Deployment, password } from './deployment.ts';

/** No process lists its routes, so these are probed. Add new routes here. */
const routes = [
  'GET /health',
  'GET /ready',
  'GET /status',
  'GET /metrics',
  'GET /api/v1',
  'GET /api/v1/openapi.json',
  'POST /api/v1/tenant-list',
  'GET /tenants/t/primary',
  'GET /services?Action=ObRootServiceInfo&ObCluster=surface',
];

export async function surfaceOf(checkout: string): Promise<string[]> {
  const load = (path: string) => import(join(checkout, 'src', path));
  const program = new CliCommand('obstandby');
  (await load('cli/every-command.ts')).addEveryCommand(program);
  const errors = Object.entries<CatalogueRow>((await load('base/catalogue.ts')).catalogue);
  const views: ViewTable[] = [...(await load('sql/views/view-definitions.ts')).viewTables.values()];
  const names = [
    ...commandNames(program, 'obstandby'),
    ...servicesOf(checkout).flatMap(service => configNames(checkout, service)),
    ...(hasProxy(checkout) ? [...configNames(checkout, 'proxy run'), ...(await libraryNames(load))] : []),
    ...errors.flatMap(([code, { mysql }]) => [
      `error ${code}`,
      ...(mysql ? [`error ${code} mysql ${mysql.number}`] : []),
    ]),
    ...views.flatMap(({ name, columns }) => columns.map(column => `view ${name} ${column.split(' ')[0]}`)),
    ...(await argumentNames(checkout)),
    ...(await httpNames(checkout)),
  ];
  return [...new Set(names)].sort();
}

const hasProxy = (checkout: string): boolean => existsSync(join(checkout, 'src/proxy'));

const servicesOf = (checkout: string): string[] => [
  'server',
  'arbiter',
  ...(existsSync(join(checkout, 'src/server/observer')) ? ['observer'] : []),
];

async function libraryNames(
  load: (path: string) => Promise<Record<string, { prototype: object }>>,
): Promise<string[]> {
  const classes = { Client: 'client.ts', Table: 'table.ts' };
  const names = Object.keys(await load('client/library/entry.ts'));
  for (const [name, file] of Object.entries(classes)) {
    const { prototype } = (await load(`client/library/${file}`))[name];
    names.push(...Object.getOwnPropertyNames(prototype).map(method => `${name}.${method}`));
  }
  return names.map(name => `library ${name}`);
}

function commandNames(command: Command, path: string): string[] {
  const flags = command.options
    .flatMap(({ short, long }) => [short, long])
    .filter(flag => flag !== undefined);
  return [
    `command ${path}`,
    ...flags.map(flag => `flag ${path} ${flag}`),
    ...command.commands.flatMap(child =>
      [child.name(), ...child.aliases()].flatMap(name => commandNames(child, `${path} ${name}`)),
    ),
  ];
}

function configNames(checkout: string, command: string): string[] {
  const parameters = [join(checkout, 'bin/obstandby.js'), ...command.split(' '), '--sample'];
  const paths = (value: unknown, path: string): string[] => {
    if (Array.isArray(value)) return value.flatMap(item => paths(item, `${path}[]`));
    if (typeof value !== 'object' || value === null) return [`config ${command} ${path.slice(1)}`];
    return Object.entries(value).flatMap(([key, inner]) => paths(inner, `${path}.${key}`));
  };
  const sample = execFileSync(process.execPath, parameters, { encoding: 'utf8' });
  return paths(parse(sample.replaceAll(/^( *)#(?=\w+: )/gm, '$1')), '');
}

async function argumentNames(checkout: string): Promise<string[]> {
  const { operations: table } = await import(join(checkout, 'src/api/operations.ts'));
  return Object.keys(table).flatMap(name => {
    const schema: ZodObject = table[name].input;
    return Object.keys(schema.shape).map(argument => `operation ${name} ${argument}`);
  });
}

async function httpNames(checkout: string): Promise<string[]> {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-surface-'));
  const deployment = new Deployment(checkout, directory);
  const listener = async () => ({ port: await freePort() });
  const configs = {
    server: {
      clusterName: 'surface',
      sql: await listener(),
      peer: await listener(),
      log: { blockBytes: 262_144 },
    },
    arbiter: { listen: await listener(), clusters: [{ name: 'surface', secretFile: 'secret' }] },
    observer: { listen: await listener() },
  };
  const names: string[] = [];
  try {
    writeFileSync(join(directory, 'secret'), 'surface'.repeat(8), { mode: 0o600 });
    for (const name of servicesOf(checkout)) {
      const config = { ...configs[name], dataDirectory: name, http: await listener() };
      writeFileSync(join(directory, `${name}.yaml`), stringify(config));
      await deployment.start(name, name);
    }
    const targets = new Map(servicesOf(checkout).map(name => [name, deployment.http(name)]));
    await deployment.api('server').call('tenant-create', { name: 't', rootPassword: password });
    if (hasProxy(checkout)) {
      const port = String(await freePort());
      const init = ['proxy', 'init', '--site', 'server.yaml', '--port', '0', '--http-port', port];
      execFileSync(process.execPath, [join(checkout, 'bin/obstandby.js'), ...init], { cwd: directory });
      appendFileSync(join(directory, 'proxy.yaml'), 'workers: 1\n');
      await deployment.start('proxy', 'proxy run');
      targets.set('proxy', { url: `http://127.0.0.1:${port}`, token: '' });
    }
    for (const [name, { url, token }] of targets) {
      for (const route of routes) {
        const [method = '', path] = route.split(' ');
        const response = await fetch(url + path, { method, headers: { authorization: `Bearer ${token}` } });
        const body = await response.text();
        if (!response.ok) continue;
        names.push(`route ${name} ${route}`);
        if (path === '/metrics')
          names.push(...[...body.matchAll(/^# TYPE (obstandby_\w+)/gm)].map(match => `metric ${match[1]}`));
        if (path === '/api/v1')
          names.push(...JSON.parse(body).verbs.map(({ verb }: { verb: string }) => `operation ${verb}`));
      }
    }
    return names;
  } finally {
    await deployment.kill();
    rmSync(directory, { recursive: true });
  }
}
