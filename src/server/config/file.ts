/**
 * Reads YAML configuration files, validates them against a schema (reporting all errors at once) and generates sample files.
 */
import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import type { z } from 'zod';
import { ObError } from '../../base/errors.ts';
import { configBytesMax } from '../../base/limits.ts';
import { decodeTextFile } from '../../base/text-file.ts';
import type { ConfigKey } from './keys.ts';
import { expectedForm, normalized } from './values.ts';

/** Throws OBS_CONFIG_UNREADABLE, OBS_CONFIG_INVALID. */
export function readSource(path: string): string {
  let source: string;
  try {
    source = decodeTextFile(readFileSync(path));
  } catch (error) {
    throw new ObError(
      'OBS_CONFIG_UNREADABLE',
      { path, why: (error as NodeJS.ErrnoException).code ?? 'unknown' },
      error,
    );
  }
  if (source.length > configBytesMax) throw invalidConfig([`(file): longer than ${configBytesMax} bytes`]);
  return source;
}

/** Throws OBS_CONFIG_INVALID. */
export function parseYaml<Shape extends z.ZodType>(source: string, schema: Shape): z.output<Shape> {
  let value: unknown;
  try {
    value = parse(source.replaceAll(/\r\n?/g, '\n'), { prettyErrors: true }) ?? {};
  } catch (error) {
    // The parser throws other errors too: an empty alias, as in `host: *`, is a ReferenceError.
    const { message } = error instanceof Error ? error : new Error(String(error));
    throw invalidConfig([`(file): ${message.split('\n')[0] ?? 'not YAML'}`], error);
  }
  const parsed = schema.safeParse(normalized(value, schema));
  if (parsed.success) return parsed.data;
  throw invalidConfig(
    parsed.error.issues.flatMap(issue => {
      const path = issue.path.join('.');
      if (issue.code === 'invalid_type' && issue.expected === 'number')
        return [`${path}: must be ${expectedForm(path)}`];
      if (issue.code === 'invalid_type' && issue.expected === 'string' && issue.message.endsWith('number'))
        return [`${path}: must be text; put a number in quotes`];
      if (issue.code !== 'unrecognized_keys') return [`${path || '(file)'}: ${issue.message}`];
      return issue.keys.map(key => `${path === '' ? key : `${path}.${key}`}: unknown key`);
    }),
  );
}

/** Builds one error that lists all problems. */
export function invalidConfig(problems: readonly string[], cause?: unknown): ObError {
  return new ObError('OBS_CONFIG_INVALID', { count: problems.length, problems: problems.join('; ') }, cause);
}

/** Every key with its description, range and default. */
export function sampleText(what: string, keys: readonly ConfigKey[]): string {
  const lines = [
    `# ${what} configuration. Generated from the schema; lists every key with its default.`,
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
  return [comment, `${indent}${name}: ${value}`];
}
