/** Proxy configuration: its listeners, the sites that it serves, and the settings of its workers. */
import { statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { stringify } from 'yaml';
import { z } from 'zod';
import { proxyName } from '../../api/proxy/fleet-operations.ts';
import { proxyParametersSchema } from '../../api/proxy/proxy-parameters.ts';
import { isOpenHost } from '../../base/address.ts';
import { type Environment, parseSettings, readSource, sampleText } from '../config/file.ts';
import {
  type ConfigKey,
  filePath,
  host,
  keysOf,
  logLevel,
  notes,
  port,
  section,
  whole,
} from '../config/keys.ts';
import { libsqlProblems, libsqlSection } from '../config/libsql-section.ts';
import { allowPlaintext, refusesPlaintext } from '../config/plaintext.ts';
import { optionalPath, tlsProblems, withTlsPaths } from '../config/values.ts';

const flag = (value: boolean, description: string) =>
  z.boolean().default(value).register(notes, { description });
const name = z.string().min(1).max(300);

for (const schema of Object.values<z.ZodType>(proxyParametersSchema.shape))
  notes.add(schema, { description: schema.description ?? '' });

const site = z.strictObject({
  id: name,
  urls: z
    .array(z.url({ protocol: /^https?$/ }).transform(url => url.replace(/\/$/, '')))
    .min(1)
    .max(128),
  token: z.string().regex(/^[!-~]{1,300}$/, 'must be a token from obstandby token create'),
  key: z
    .string()
    .regex(/^[0-9a-f]{64}$/, 'must be the 64 hexadecimal digits that obstandby proxy init wrote'),
  /** The site admitted the proxy by an invitation, and reports its later pairings and keys. */
  invited: z.boolean().optional(),
  /** Sites with different values are unrelated. */
  pair: name.optional(),
});

const sqlKeys = {
  host: host('Listen address for MySQL clients.'),
  port: port(2883, 'Port for MySQL clients; 0 selects a free port.'),
  tlsCertFile: filePath(
    'PEM certificate. If set, clients on other machines must use TLS, unless allowPlaintext is set.',
  ),
  tlsKeyFile: filePath('PEM private key of the certificate.'),
  allowPlaintext: allowPlaintext(),
};

const proxySchema = z.strictObject({
  sites: z
    .array(site)
    .min(1)
    .max(64)
    .register(notes, {
      description:
        'Written by obstandby proxy init: for each site its id, config servers, read token and proxy key. ' +
        'The last two are secrets, so other users must not be able to read this file. The first site can manage the proxy. ' +
        'obstandby join --add appends the sites of another pair, and marks them with the same value of pair.',
      sample: `[{ id: SITE-ID, urls: ["http://127.0.0.1:2886"], token: TOKEN, key: "${'0'.repeat(64)}" }]`,
    }),
  workers: whole(0, 256, 0, 'Number of worker processes; 0 means one per processor core.'),
  name: proxyName.nullable().default(null).register(notes, {
    description: 'Name of this proxy in a fleet. Default: its host name and SQL port.',
  }),
  versionsDirectory: filePath(
    'Directory with a subdirectory for each installed version that obstandby proxy upgrade may select.',
  ),
  cacheFile: filePath(
    "File that caches the route table. Default: routes.json in systemd's state directory, or this file's name plus .routes.json, or without a file routes.json.",
  ),
  ignoreLocalConfig: flag(
    true,
    'true: at startup, use the cache only for sites that do not respond. false: start from the cache without waiting.',
  ),
  ...proxyParametersSchema.shape,
  logLevel: logLevel(),

  sql: section(sqlKeys, 'Client connections.'),

  libsql: libsqlSection(2891),

  servers: section(
    {
      tls: flag(
        false,
        'Use TLS for all MySQL connections to servers. Config servers use TLS if their URLs say https. A site whose URLs have a pin always uses TLS.',
      ),
      tlsCaFile: filePath(
        "PEM CA certificates used to verify servers and config servers. Default: Node's own list.",
      ),
    },
    'Connections to the sites.',
  ),

  http: section(
    {
      host: host('Listen address for /health and /metrics.'),
      port: port(2884, 'HTTP port; 0 selects a free port.'),
      tokenFile: filePath(
        'File with a bearer token that /metrics then requires. Required unless host is a loopback address.',
      ),
    },
    'Monitoring.',
  ),
});

/** `sql.tlsRequired` is retired. Where it is true, it still overrides `sql.allowPlaintext`. */
const storedSchema = proxySchema.extend({
  sql: section({ ...sqlKeys, tlsRequired: z.boolean().nullable().default(null) }, ''),
});

export type ProxyConfig = z.output<typeof storedSchema> & {
  readonly cacheFile: string;
  /** The file that lists the sites, unless the environment does. */
  readonly file?: string;
  /** Until 0.10: a main process of 0.8 does not give this to its workers. */
  readonly refusesPlaintext?: boolean;
};
export type ProxySite = z.output<typeof site>;

/** `secretsFile`: the configuration file, unless the environment gives the sites. */
function problemsOf(
  { sites, sql, libsql, http }: z.output<typeof proxySchema>,
  secretsFile: string | null,
): string[] {
  return [
    secretsFile !== null &&
      (statSync(secretsFile).mode & 0o007) !== 0 &&
      `(file): other users have access to its secrets; run chmod o= ${secretsFile}`,
    new Set(sites.map(({ id }) => id)).size !== sites.length && 'sites: a site is listed twice',
    ...tlsProblems('sql', sql),
    sql.port !== 0 && sql.port === http.port && 'sql.port, http.port: must differ',
    ...libsqlProblems(libsql, [sql, http]),
    isOpenHost(http.host) &&
      http.tokenFile === null &&
      'http.tokenFile: required unless http.host is a loopback address',
  ].filter(problem => problem !== false);
}

/**
 * Relative paths are relative to the file. With a null path, the environment is the whole configuration.
 * Throws OBS_CONFIG_UNREADABLE, OBS_CONFIG_INVALID.
 */
export function readProxyConfig(
  path: string | null,
  environment: Environment = { variables: process.env },
): ProxyConfig {
  let file = path;
  const config = parseSettings(
    path === null ? '' : readSource(path),
    {
      program: 'proxy',
      schema: storedSchema,
      relations: (parsed, overridden) => {
        if (overridden.has('sites')) file = null;
        return problemsOf(parsed, file);
      },
    },
    environment,
  );
  const { servers, http } = config;
  const { tlsRequired, allowPlaintext: isAllowed } = config.sql;
  const sql = { ...config.sql, allowPlaintext: isAllowed && tlsRequired !== true };
  if (tlsRequired !== null)
    environment.onRetired?.(
      sql.allowPlaintext === isAllowed
        ? 'sql.tlsRequired is retired; delete the line that sets it'
        : 'sql.tlsRequired is retired, but still overrides sql.allowPlaintext; delete the lines that set both',
    );
  const directory = dirname(path ?? '');
  const stateDirectory = process.env['STATE_DIRECTORY'];
  return {
    ...config,
    ...(file !== null && { file: resolve(file) }),
    cacheFile:
      optionalPath(directory, config.cacheFile) ??
      (stateDirectory || path === null
        ? resolve(stateDirectory ?? '', 'routes.json')
        : `${resolve(path)}.routes.json`),
    refusesPlaintext: refusesPlaintext(sql),
    versionsDirectory: optionalPath(directory, config.versionsDirectory),
    sql: withTlsPaths(directory, sql),
    libsql: withTlsPaths(directory, config.libsql),
    servers: { ...servers, tlsCaFile: optionalPath(directory, servers.tlsCaFile) },
    http: { ...http, tokenFile: optionalPath(directory, http.tokenFile) },
  };
}

export const proxyConfigText = (config: z.input<typeof proxySchema>): string =>
  `# obstandby proxy configuration. It contains secrets. obstandby proxy run --sample lists every key.\n${stringify(config)}`;

export const proxyKeys = (): ConfigKey[] => keysOf(proxySchema.shape);

export const sampleProxyConfig = (): string => sampleText('obstandby proxy', proxyKeys());
