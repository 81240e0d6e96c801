/** Parses a MySQL column type, such as `decimal(10,2) unsigned`, into the rules for its values. Pure. */
import { describeCollation } from '../../base/collations.ts';

export type ValueType =
  | { readonly kind: 'integer'; readonly min: bigint; readonly max: bigint }
  | {
      readonly kind: 'decimal';
      readonly precision: number;
      readonly scale: number;
      readonly unsigned: boolean;
    }
  | { readonly kind: 'bit'; readonly max: bigint }
  /** `precision` and `scale` are the M and the D of FLOAT(M,D). */
  | {
      readonly kind: 'float';
      readonly isSingle: boolean;
      readonly unsigned: boolean;
      readonly precision: number;
      readonly scale: number | undefined;
    }
  /** `length` counts characters; CHAR `trims` trailing spaces. */
  | {
      readonly kind: 'chars';
      readonly length: number;
      readonly trims: boolean;
      readonly characterSet: string;
    }
  /** `length` counts bytes. */
  | { readonly kind: 'text'; readonly length: number; readonly characterSet: string }
  /** BINARY `pads` with zeros. */
  | { readonly kind: 'blob'; readonly length: number; readonly pads?: boolean }
  | { readonly kind: 'date' | 'datetime' | 'timestamp' | 'time'; readonly digits: number }
  | {
      readonly kind: 'enum' | 'set';
      readonly members: readonly string[];
      readonly collation?: string | undefined;
    }
  | { readonly kind: 'year' | 'json' | 'any' };

export const isString = ({ kind }: ValueType): boolean => kind === 'chars' || kind === 'text';

export const hasDay = (kind: ValueType['kind']): boolean => /^(date|datetime|timestamp)$/.test(kind);

export const holdsNumbers = ({ kind }: ValueType): boolean => /^(integer|decimal|float|bit|year)$/.test(kind);

/** Whether values are stored in single precision. Those of FLOAT(M,D) are rounded to their scale instead. */
export const isSingle = (type: ValueType): boolean =>
  type.kind === 'float' && type.isSingle && type.scale === undefined;

/** The characters of the longest value of an ENUM or a SET. */
export const longestMember = ({ kind, members }: Extract<ValueType, { members: unknown }>): number =>
  kind === 'set' ? members.join().length : members.reduce((most, { length }) => Math.max(most, length), 0);

interface Declaration {
  readonly size: number | undefined;
  readonly scale: number | undefined;
  readonly unsigned: boolean;
  readonly text: string;
  readonly collation: string | undefined;
  readonly characterSet: string;
}

type Rule = (declaration: Declaration) => ValueType;

const integer =
  (bits: bigint): Rule =>
  ({ unsigned }) =>
    unsigned
      ? // SQLite's integers end at 2^63 - 1
        { kind: 'integer', min: 0n, max: 2n ** (bits === 64n ? 63n : bits) - 1n }
      : { kind: 'integer', min: -(2n ** (bits - 1n)), max: 2n ** (bits - 1n) - 1n };

const members = (text: string): string[] =>
  [...text.matchAll(/'((?:[^']|'')*)'/g)].map(([, member = '']) =>
    member.replaceAll(
      /'(')|\\([\\0])/g,
      (_, quote?: string, escaped?: string) => quote ?? (escaped === '0' ? '\0' : '\\'),
    ),
  );

const sized = (kind: 'text' | 'blob'): [string, Rule][] => [
  [`tiny${kind}`, ({ characterSet }) => ({ kind, characterSet, length: 2 ** 8 - 1 })],
  [kind, ({ characterSet, size = 0 }) => ({ kind, characterSet, length: Math.max(2 ** 16 - 1, size * 4) })],
  [`medium${kind}`, ({ characterSet }) => ({ kind, characterSet, length: 2 ** 24 - 1 })],
  [`long${kind}`, ({ characterSet }) => ({ kind, characterSet, length: 2 ** 32 - 1 })],
];

const table: readonly (readonly [names: string, rule: Rule])[] = [
  ['tinyint int1 bool boolean', integer(8n)],
  ['smallint int2', integer(16n)],
  ['mediumint int3', integer(24n)],
  ['int integer int4', integer(32n)],
  ['bigint int8', integer(64n)],
  [
    'decimal dec numeric fixed',
    ({ size = 10, scale = 0, unsigned }) => ({ kind: 'decimal', precision: size, scale, unsigned }),
  ],
  ['bit', ({ size = 1 }) => ({ kind: 'bit', max: 2n ** BigInt(Math.min(size, 63)) - 1n })],
  // FLOAT(p) is a DOUBLE from 25 bits on.
  [
    'float',
    ({ size = 0, unsigned, scale }) => ({
      kind: 'float',
      isSingle: scale !== undefined || size < 25,
      unsigned,
      precision: size,
      scale,
    }),
  ],
  [
    'double real',
    ({ size = 0, unsigned, scale }) => ({ kind: 'float', isSingle: false, unsigned, precision: size, scale }),
  ],
  [
    'char nchar',
    ({ size = 1, characterSet }) => ({ kind: 'chars', length: size, trims: true, characterSet }),
  ],
  [
    'varchar nvarchar',
    ({ size = Infinity, characterSet }) => ({ kind: 'chars', length: size, trims: false, characterSet }),
  ],
  ['binary', ({ size = 1 }) => ({ kind: 'blob', length: size, pads: true })],
  ['varbinary', ({ size = 1 }) => ({ kind: 'blob', length: size })],
  ...sized('text'),
  ...sized('blob'),
  ['date', () => ({ kind: 'date', digits: 0 })],
  ['datetime', ({ size = 0 }) => ({ kind: 'datetime', digits: size })],
  ['timestamp', ({ size = 0 }) => ({ kind: 'timestamp', digits: size })],
  ['time', ({ size = 0 }) => ({ kind: 'time', digits: size })],
  ['enum', ({ text, collation }) => ({ kind: 'enum', members: members(text), collation })],
  ['set', ({ text, collation }) => ({ kind: 'set', members: members(text), collation })],
  ['year', () => ({ kind: 'year' })],
  ['json', () => ({ kind: 'json' })],
];
const rules = new Map(table.flatMap(([names, rule]) => names.split(' ').map(name => [name, rule] as const)));

const knownMax = 1_024;
const known = new Map<string, ValueType>();

/** Cached, because the store function asks for every value. */
export function valueType(text: string): ValueType {
  const cached = known.get(text);
  if (cached !== undefined) return cached;
  const [, name = '', size, scale] = /^(\w+)\s*(?:\(\s*(\d+)\s*(?:,\s*(\d+))?)?/.exec(text) ?? [];
  const collation = / collate (\w+)$/.exec(text)?.[1];
  const type = rules.get(name.toLowerCase())?.({
    size: size === undefined ? undefined : Number(size),
    scale: scale === undefined ? undefined : Number(scale),
    unsigned: /\b(unsigned|zerofill)\b/i.test(text),
    text,
    collation,
    characterSet: describeCollation(collation ?? 'utf8mb4_bin').characterSet,
  }) ?? { kind: 'any' };
  if (known.size >= knownMax) known.clear();
  known.set(text, type);
  return type;
}
