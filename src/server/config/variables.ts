/**
 * Reads configuration keys from environment variables. A name is derived from the key's path, and the same
 * name with `_FILE` names a file that holds the value. Must never put a value into a message: it may be a
 * secret.
 */
import { readFileSync, statSync } from 'node:fs';
import { parse } from 'yaml';
import { configBytesMax } from '../../base/limits.ts';
import { decodeTextFile, whyUnreadable } from '../../base/text-file.ts';
import type { ConfigKey } from './keys.ts';
import { configPath } from './values.ts';

export type Variables = Readonly<Record<string, string | undefined>>;

export const prefixes = {
  server: 'OBSTANDBY_',
  proxy: 'OBSTANDBY_PROXY_',
  arbiter: 'OBSTANDBY_ARBITER_',
  observer: 'OBSTANDBY_OBSERVER_',
} as const;

export type Program = keyof typeof prefixes;

export interface Override {
  readonly path: string;
  readonly variable: string;
  readonly value: unknown;
}

export interface Overrides {
  readonly values: readonly Override[];
  readonly problems: readonly string[];
  /** Variables with the program's prefix that resemble no key. Wrapper scripts may use such names. */
  readonly unknown: readonly string[];
}

/** Variables that are not keys of a configuration. */
const commandVariables = /^(CONFIG|CA_FILE|KILL_AT|(PASSWORD|TOKEN|INVITATION)(_FILE)?)$/;
/** A name that is this many edits from a key's is a typing error. */
const typoEditsMax = 2;

export const variableOf = (program: Program, path: string): string =>
  prefixes[program] + path.replaceAll(/\.|(?<=[a-z\d])(?=[A-Z])/g, '_').toUpperCase();

/** Kubernetes sets these for each service in the namespace: `obstandby-sql` gives OBSTANDBY_SQL_PORT. */
const isServiceLink = (name: string, value: string): boolean =>
  /_SERVICE_(HOST|PORT(_\w+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_[A-Z]+)?$/.test(name) ||
  (name.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(value));

const programOf = (name: string): Program | undefined =>
  (['proxy', 'arbiter', 'observer', 'server'] as const).find(each =>
    name.toUpperCase().startsWith(prefixes[each]),
  );

/** An empty variable counts as unset. */
export function overridesOf(program: Program, keys: readonly ConfigKey[], variables: Variables): Overrides {
  const byName = new Map(keys.filter(key => !key.isSection).map(key => [variableOf(program, key.path), key]));
  const values: Override[] = [];
  const problems: string[] = [];
  const unknown: string[] = [];
  for (const [variable, text = ''] of Object.entries(variables)) {
    if (text === '' || programOf(variable) !== program || isServiceLink(variable, text)) continue;
    if (commandVariables.test(variable.slice(prefixes[program].length))) continue;
    if (/^OBSTANDBY_OBSERVER_SECRET(_FILE)?$/.test(variable)) continue;
    const name = byName.has(variable) ? variable : variable.replace(/_FILE$/, '');
    const key = byName.get(name);
    if (key === undefined) {
      const names = [...byName.keys()];
      const meant = names.find(each => each === `${variable}_FILE`) ?? nearest(variable, names);
      if (meant === undefined) unknown.push(variable);
      else problems.push(`${variable}: unknown variable; did you mean ${meant}?`);
    } else if (values.some(({ path }) => path === key.path)) {
      problems.push(`${name}, ${name}_FILE: set only one of them`);
    } else {
      try {
        const value = valueOf(key, name === variable ? text : readValue(text));
        values.push({ path: key.path, variable, value: withAbsolutePaths(key.path, value) });
      } catch (error) {
        problems.push(`${variable}: ${(error as Error).message}`);
      }
    }
  }
  return { values, problems, unknown };
}

/** Reads a file without its final line break. Errors omit the path, in case it is the secret itself. */
export function readValue(path: string): string {
  let text: string | undefined;
  try {
    if (statSync(path).size <= configBytesMax) text = decodeTextFile(readFileSync(path));
  } catch (error) {
    throw new Error(`cannot read the file: ${whyUnreadable(error)}`, { cause: error });
  }
  if (text === undefined) throw new Error(`the file is longer than ${configBytesMax} bytes`);
  if (text.trim() === '') throw new Error('the file is empty');
  return text.replace(/[\r\n]+$/, '');
}

function valueOf({ type, isNullable }: ConfigKey, given: string): unknown {
  const text = given.trim();
  if (isNullable && text === 'null') return null;
  // `docker run --env-file` keeps quotes, which would become part of a host name or a path.
  if (/^(["']).*\1$/s.test(text)) throw new Error('remove the quotes around the value');
  if (type !== 'list' && type !== 'map') return text;
  if (type === 'list' && !/^[[-]/.test(text)) return text.split(',').map(item => item.trim());
  try {
    return parse(text, { logLevel: 'error' });
  } catch {
    throw new Error(`must be a ${type} in JSON or YAML`);
  }
}

/** A relative path in a variable is relative to the working directory, not to the configuration file. */
function withAbsolutePaths(name: string, value: unknown): unknown {
  if (Array.isArray(value)) return value.map(item => withAbsolutePaths(name, item));
  if (typeof value === 'object' && value !== null)
    return Object.fromEntries(
      Object.entries(value).map(([key, item]) => [key, withAbsolutePaths(key, item)]),
    );
  if (typeof value !== 'string' || value === '') return value;
  const isPath = /(File|Directory)$/.test(name) || (name.endsWith('location') && /^\.\.?\//.test(value));
  return isPath ? configPath(process.cwd(), value) : value;
}

function nearest(variable: string, names: readonly string[]): string | undefined {
  const letters = (name: string): string => name.toUpperCase().replaceAll(/[^A-Z\d]/g, '');
  const [best] = [...names, ...names.map(name => `${name}_FILE`)]
    .map(name => ({ name, edits: editDistance(letters(variable), letters(name)) }))
    // OBSTANDBY_HOME is two edits from OBSTANDBY_ZONE, and no typing error.
    .filter(({ name, edits }) => edits <= (name.split('_').length > 2 ? typoEditsMax : 1))
    .toSorted((one, other) => one.edits - other.edits);
  return best?.name;
}

/** The Levenshtein distance. */
function editDistance(from: string, to: string): number {
  let row = Array.from({ length: to.length + 1 }, (_, index) => index);
  for (let i = 0; i < from.length; i += 1) {
    const next = [i + 1];
    for (let j = 0; j < to.length; j += 1)
      next.push(
        Math.min((next[j] ?? 0) + 1, (row[j + 1] ?? 0) + 1, (row[j] ?? 0) + Number(from[i] !== to[j])),
      );
    row = next;
  }
  return row.at(-1) ?? 0;
}
