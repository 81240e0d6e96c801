/**
 * Reads YAML configuration files, applies the environment's overrides, validates the result against a schema
 * (reporting all errors at once) and generates sample files.
 */
import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import type { z } from 'zod';
import { messageOf, ObError } from '../../base/errors.ts';
import { configBytesMax } from '../../base/limits.ts';
import { decodeTextFile, whyUnreadable } from '../../base/text-file.ts';
import { type ConfigKey, keysOf } from './keys.ts';
import { expectedForm, normalized, valueAt } from './values.ts';
import { type Override, overridesOf, type Program, type Variables, variableOf } from './variables.ts';

/** Throws OBS_CONFIG_UNREADABLE, OBS_CONFIG_INVALID. */
export function readSource(path: string): string {
  let source: string;
  try {
    source = decodeTextFile(readFileSync(path));
  } catch (error) {
    throw new ObError('OBS_CONFIG_UNREADABLE', { path, why: whyUnreadable(error) }, error);
  }
  if (source.length > configBytesMax) throw invalidConfig([`(file): longer than ${configBytesMax} bytes`]);
  return source;
}

/** The variables that override a file. */
export interface Environment {
  readonly variables: Variables;
  /** Called with the names of the variables that have the program's prefix and set nothing. */
  readonly onUnknown?: ((names: readonly string[]) => void) | undefined;
  /** Called with advice for each retired key that the file or a variable sets. */
  readonly onRetired?: ((advice: string) => void) | undefined;
}

export const noEnvironment: Environment = { variables: {} };

export interface ConfigFormat<Schema extends z.ZodObject> {
  readonly program: Program;
  readonly schema: Schema;
  /** The paths of keys that are ignored, so that a file that still has them stays valid. */
  readonly retired?: readonly string[];
  /** Fills in values that depend on other keys. `explicit` has the paths that the file or a variable sets. */
  readonly complete?: (config: z.output<Schema>, explicit: ReadonlySet<string>) => z.output<Schema>;
  /** Checks the relations between keys. Each problem starts with the paths of its keys, and a colon. */
  readonly relations: (config: z.output<Schema>, overridden: ReadonlySet<string>) => readonly string[];
}

/** Throws OBS_CONFIG_INVALID. */
export function parseSettings<Schema extends z.ZodObject>(
  source: string,
  { program, schema, retired = [], complete = config => config, relations }: ConfigFormat<Schema>,
  environment: Environment,
): z.output<Schema> {
  const keys = keysOf(schema.shape);
  const { document, variables } = withoutRetired(yamlOf(source), program, retired, environment);
  const { values, problems, unknown } = overridesOf(program, keys, variables);
  if (unknown.length > 0) environment.onUnknown?.(unknown);
  const merged = values.reduce((all, { path, value }) => withValue(all, path.split('.'), value), document);
  const parsed = schema.safeParse(normalized(merged, schema));
  const found = parsed.success
    ? relations(parsed.data, new Set(values.map(({ path }) => path)))
    : parsed.error.issues.flatMap(issue => {
        const path = issue.path.join('.');
        const isRequired = keys.some(key => key.path === path) && issue.message.endsWith('undefined');
        if (isRequired) return [`${path}: required; set it in the file or with ${variableOf(program, path)}`];
        // A mistyped list can make a secret part of a key.
        if (issue.code === 'unrecognized_keys' && overrideOf(path, values) !== undefined)
          return [`${path}: has an unknown key`];
        return issueTexts(issue);
      });
  if (parsed.success && found.length + problems.length === 0) {
    const explicit = keys.filter(({ path, isSection }) => !isSection && valueAt(merged, path) !== undefined);
    return complete(parsed.data, new Set(explicit.map(({ path }) => path)));
  }
  throw invalidConfig([...problems, ...found.map(problem => withVariables(problem, values))]);
}

function withoutRetired(
  document: unknown,
  program: Program,
  retired: readonly string[],
  { variables: given, onRetired }: Environment,
): { readonly document: unknown; readonly variables: Variables } {
  const variables = { ...given };
  for (const path of retired) {
    const dot = path.lastIndexOf('.');
    const section = dot < 0 ? document : valueAt(document, path.slice(0, dot));
    if (valueAt(document, path) !== undefined) {
      Reflect.deleteProperty(section as object, path.slice(dot + 1));
      onRetired?.(`${path} is retired and has no effect; delete its line`);
    }
    for (const name of [variableOf(program, path), `${variableOf(program, path)}_FILE`]) {
      if (variables[name]) onRetired?.(`${name} is retired and has no effect; delete the line that sets it`);
      variables[name] = undefined;
    }
  }
  return { document, variables };
}

function yamlOf(source: string): unknown {
  try {
    return parse(source.replaceAll(/\r\n?/g, '\n'), { prettyErrors: true }) ?? {};
  } catch (error) {
    // The parser throws other errors too: an empty alias, as in `host: *`, is a ReferenceError.
    const message = messageOf(error);
    // Some messages quote the text that the parser has rejected, which may be a secret.
    const [problem = 'not YAML'] = message.replace(/: ".*"/, '').split('\n');
    throw invalidConfig([`(file): ${problem}`], error);
  }
}

/** A parent that is not a section stays as it is, for the schema to report. */
function withValue(parent: unknown, [name, ...rest]: readonly string[], value: unknown): unknown {
  if (name === undefined) return value;
  const section = parent ?? {};
  if (typeof section !== 'object' || Array.isArray(section)) return parent;
  return { ...section, [name]: withValue((section as Record<string, unknown>)[name], rest, value) };
}

function issueTexts(issue: z.core.$ZodIssue): string[] {
  const path = issue.path.join('.');
  if (issue.code === 'invalid_type' && issue.expected === 'number')
    return [`${path}: must be ${expectedForm(path)}`];
  if (issue.code === 'invalid_type' && issue.expected === 'boolean')
    return [`${path}: must be true or false`];
  if (issue.code === 'invalid_type' && issue.expected === 'string' && issue.message.endsWith('number'))
    return [`${path}: must be text; put a number in quotes`];
  if (issue.code !== 'unrecognized_keys') return [`${path || '(file)'}: ${issue.message}`];
  // Without a space after its colon, a key includes its value, which may be a secret.
  const keys = issue.keys.map(key => key.replace(/(?<=[:=]).+/s, '…'));
  return keys.map(key => `${path === '' ? key : `${path}.${key}`}: unknown key`);
}

const overrideOf = (path: string, overrides: readonly Override[]): Override | undefined =>
  overrides.find(each => `${path}.`.startsWith(`${each.path}.`));

/** Adds to each path at the start of a problem the variables that set it. */
const withVariables = (problem: string, overrides: readonly Override[]): string =>
  problem.replace(/^[^:]*/, paths =>
    paths.replaceAll(/[\w.]+/g, path => {
      const names = overrides
        .filter(each => each === overrideOf(path, overrides) || each.path.startsWith(`${path}.`))
        .map(({ variable }) => variable);
      return names.length === 0 ? path : `${path} (${names.join(', ')})`;
    }),
  );

/** Builds one error that lists all problems. */
export function invalidConfig(problems: readonly string[], cause?: unknown): ObError {
  return new ObError('OBS_CONFIG_INVALID', { count: problems.length, problems: problems.join('; ') }, cause);
}

/** Every key with its description, range and default. Optional keys are comments, so a copy pins no value. */
export function sampleText(what: string, keys: readonly ConfigKey[]): string {
  const lines = [
    `# ${what} configuration. Generated from the schema; lists every key with its default.`,
    '# To change a value, remove the # before its key.',
    '# Durations and sizes may have a unit, such as 2s, 1h30m or 8GiB.',
    '',
    ...keys.flatMap(sampleLines),
  ];
  return `${lines.join('\n')}\n`;
}

function sampleLines(key: ConfigKey): string[] {
  const depth = key.path.split('.').length - 1;
  const indent = '  '.repeat(depth);
  const name = key.path.slice(key.path.lastIndexOf('.') + 1);
  if (key.isSection) return ['', `${indent}# ${key.description}`, `${indent}${name}:`];
  const notes = [key.type, key.reloadable ? 'reloadable' : ''].filter(note => note !== 'text' && note !== '');
  const comment = `${indent}# ${key.description}${notes.length > 0 ? ` (${notes.join('; ')})` : ''}`;
  const value = key.sample ?? (key.byDefault === undefined ? './data' : JSON.stringify(key.byDefault));
  const isRequired = key.byDefault === undefined || key.sample !== null;
  return [comment, `${indent}${isRequired ? '' : '#'}${name}: ${value}`];
}
