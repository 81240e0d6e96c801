/**
 * Converts ordinary spellings in a configuration file to the values that its schema expects: `2s`, `8GiB`, a
 * quoted number, `INFO`, a section without keys. A key's name gives its unit. What cannot be converted is
 * left for the schema to report.
 */
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { z } from 'zod';
import { parseDuration } from '../../base/duration.ts';
import { parseSize } from '../../base/size.ts';
import { innermost } from './keys.ts';

const quantities = [
  { names: /Ms(Max|Min)?$/, parse: parseDuration, form: 'milliseconds, or a duration such as 2s or 1h30m' },
  { names: /Bytes(Max|Min)?$/, parse: parseSize, form: 'bytes, or a size such as 16MiB or 8GiB' },
] as const;

const quantityOf = (key: string): (typeof quantities)[number] | undefined =>
  quantities.find(({ names }) => names.test(key));

/** What a numeric key accepts, for an error message. */
export const expectedForm = (key: string): string => quantityOf(key)?.form ?? 'a whole number';

export function normalized(value: unknown, schema: z.core.$ZodType, key = ''): unknown {
  const inner = innermost(schema);
  if (inner instanceof z.ZodObject) {
    if (value === null && !z.safeParse(schema, null).success) return {};
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
    const shape = new Map<string, z.core.$ZodType>(Object.entries(inner.shape));
    const entries = Object.entries(value).map(([name, item]) => {
      const itemSchema = shape.get(name);
      return [name, itemSchema === undefined ? item : normalized(item, itemSchema, name)];
    });
    return Object.fromEntries(entries);
  }
  if (inner instanceof z.ZodArray && Array.isArray(value))
    return value.map(item => normalized(item, inner.element, key));
  if (typeof value !== 'string' || inner instanceof z.ZodString) return value;
  const text = value.trim().toLowerCase();
  if (inner instanceof z.ZodEnum)
    return inner.options.find(option => String(option).toLowerCase() === text) ?? value;
  if (inner instanceof z.ZodBoolean)
    return /^(true|yes|on|false|no|off)$/.test(text) ? /^(true|yes|on)$/.test(text) : value;
  if (/^\d+(_\d{3})*$/.test(text)) return Number(text.replaceAll('_', ''));
  return quantityOf(key)?.parse(text) ?? value;
}

/** The value at a dotted path, or undefined. */
export const valueAt = (config: unknown, path: string): unknown =>
  path
    .split('.')
    .reduce((value, name) => (value as Record<string, unknown> | null | undefined)?.[name], config);

/** Relative to the file's directory. `~/` is the home directory, unless a directory is really named `~`. */
export function configPath(baseDirectory: string, path: string): string {
  const isInHome = path.startsWith('~/') && !existsSync(join(baseDirectory, '~'));
  return isInHome ? join(homedir(), path.slice(2)) : resolve(baseDirectory, path);
}

export const optionalPath = (baseDirectory: string, path: string | null): string | null =>
  path === null ? null : configPath(baseDirectory, path);

interface TlsFiles {
  readonly tlsCertFile: string | null;
  readonly tlsKeyFile: string | null;
  readonly tlsCaFile?: string | null;
}

export const withTlsPaths = <Section extends TlsFiles>(baseDirectory: string, section: Section): Section => ({
  ...section,
  tlsCertFile: optionalPath(baseDirectory, section.tlsCertFile),
  tlsKeyFile: optionalPath(baseDirectory, section.tlsKeyFile),
  ...(section.tlsCaFile !== undefined && { tlsCaFile: optionalPath(baseDirectory, section.tlsCaFile) }),
});

export const tlsProblems = (section: string, { tlsCertFile, tlsKeyFile }: TlsFiles): string[] =>
  (tlsCertFile === null) === (tlsKeyFile === null)
    ? []
    : [`${section}.tlsKeyFile: tlsCertFile and tlsKeyFile must be set together`];
