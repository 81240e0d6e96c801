/** Decides whether `obstandby join` writes a configuration, and which of its options then have no effect. */
import { existsSync, readdirSync } from 'node:fs';
import { type Program, variableOf } from '../../server/config/variables.ts';
import { findConfig } from './program-options.ts';

type Kind = 'site' | 'server' | 'proxy' | 'observer';

/** The options that `join` writes into a new configuration. */
export interface FileOptions {
  readonly host?: string;
  readonly port?: string;
  readonly data?: string;
  readonly archive?: string;
  readonly keep?: string;
  readonly libsql?: boolean;
  readonly cluster?: boolean;
  readonly caFile?: string;
}

const fileOptions = ['host', 'port', 'data', 'archive', 'keep', 'libsql', 'cluster', 'caFile'] as const;

/** The key that each option sets. */
const keys: Readonly<Record<Kind, { readonly [Option in keyof FileOptions]?: string }>> = {
  site: {
    host: 'peer.host',
    port: 'sql.port',
    data: 'dataDirectory',
    archive: 'archive.location',
    keep: 'jobs.retentionMs',
  },
  server: { host: 'cluster.host', port: 'sql.port', data: 'dataDirectory' },
  proxy: { host: 'sql.host', port: 'sql.port' },
  observer: { host: 'listen.host', port: 'listen.port', data: 'dataDirectory' },
};

/** Variables that set one of these describe a whole site. The image sets only its directory and listeners. */
const siteKeys = ['clusterName', 'peer.host', 'peer.port', 'peer.advertise'];

export const programOf = (kind: Kind): Exclude<Kind, 'site'> => (kind === 'site' ? 'server' : kind);

const given = (options: FileOptions): (keyof FileOptions)[] =>
  fileOptions.filter(option => options[option] !== undefined);

/** The variable that sets this key, if any. */
function variableFor(program: Program, key: string): string | undefined {
  const name = variableOf(program, key);
  return [name, `${name}_FILE`].find(each => process.env[each]);
}

/**
 * As `findConfig`, but a variable for the data directory does not make a configuration by itself. A server
 * that already has data keeps running by its variables alone, because a new file would change its settings.
 */
export function existingConfig(
  options: FileOptions & { readonly config?: string },
  kind: Kind,
): string | null | undefined {
  const found = findConfig(options, programOf(kind));
  if (found !== null || kind === 'proxy' || kind === 'observer') return found;
  const isSet = (key: string): boolean => variableFor('server', key) !== undefined;
  const isWhole =
    kind === 'server' ? isSet('cluster.secretFile') : given(options).length === 0 && siteKeys.some(isSet);
  const directory = process.env[variableOf('server', 'dataDirectory')];
  return isWhole || !directory || hasData(directory) ? null : undefined;
}

function hasData(directory: string): boolean {
  try {
    return existsSync(directory) && readdirSync(directory).some(name => name !== 'lost+found');
  } catch {
    // The server reports why it cannot use the directory.
    return true;
  }
}

/** One sentence for each reason why options have no effect. */
export function unusedOptions(options: FileOptions, kind: Kind, isNewFile: boolean): string[] {
  const flag = (option: string): string => `--${option.replace('File', '-file')}`;
  // An observer announces `--host`, whatever it listens on.
  const considered = given(options).filter(option => kind !== 'observer' || option !== 'host');
  if (!isNewFile)
    return considered.length === 0
      ? []
      : [`There is a configuration already, so it counts instead of ${considered.map(flag).join(', ')}.`];
  return considered.flatMap(option => {
    const key = keys[kind][option];
    const variable = key && variableFor(programOf(kind), key);
    return variable ? [`${variable} is set, and overrides ${flag(option)}.`] : [];
  });
}
