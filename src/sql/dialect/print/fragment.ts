/**
 * Fragments of SQLite text with embedded parameters. A translation may reorder, repeat or drop operands. Each
 * `?` moves with its fragment, so the parameter list always matches the order of the final text.
 */
import type { Cell } from '../../../base/cell.ts';
import { ObError } from '../../../base/errors.ts';
import { translatedTextMax, translationStepsMax } from '../../limits.ts';
import type { PlanParameter } from '../../plan.ts';
import type { Name } from '../parse/tree.ts';

/** What a session function stands for; resolved each time the statement runs. */
export type SessionValue =
  | { readonly kind: 'last-insert-id' | 'row-count' | 'found-rows' | 'connection-id' }
  /** `schema-name` is the tenant's name if the client selected no database. */
  | { readonly kind: 'schema' | 'schema-name' | 'user' }
  | { readonly kind: 'user-variable' | 'system-variable'; readonly name: string };

type Parameter =
  | { readonly kind: 'client'; readonly index: number }
  | { readonly kind: 'session'; readonly value: SessionValue }
  /** The value returned by the first of several statements. */
  | { readonly kind: 'first-result' };

/** An operator with its operands. It is written in parentheses, unless `bare` has removed them. */
interface Group {
  readonly kind: 'group';
  readonly rank: number;
  readonly pieces: Fragment;
}

/** Fragments nest and are shared, so repeating an operand costs nothing until `finish`. */
export type Fragment = readonly (string | Parameter | Group | Fragment)[];

export interface Template {
  readonly sql: string;
  readonly parameters: readonly Parameter[];
}

/** SQLite's precedence, from the loosest to the tightest. */
export const rank = {
  or: 1,
  and: 2,
  not: 3,
  equality: 4,
  order: 5,
  bits: 6,
  sum: 7,
  product: 8,
  concatenation: 9,
  collation: 10,
  sign: 11,
} as const;

/** Composes fragments: sql`substr(${text}, 1, ${length})`. Plain strings and numbers are SQL, not values. */
export function sql(
  parts: TemplateStringsArray,
  ...values: readonly (string | number | Fragment)[]
): Fragment {
  const pieces: (string | Fragment)[] = [];
  parts.forEach((part, index) => {
    if (part !== '') pieces.push(part);
    const value = values[index];
    if (value !== undefined) pieces.push(typeof value === 'number' ? String(value) : value);
  });
  return pieces;
}

export function joined(fragments: readonly Fragment[], between: string): Fragment {
  const pieces: (string | Fragment)[] = [];
  for (const fragment of fragments) {
    if (pieces.length > 0) pieces.push(between);
    pieces.push(fragment);
  }
  return pieces;
}

export const grouped = (at: number, pieces: Fragment): Fragment => [{ kind: 'group', rank: at, pieces }];

/** Without its parentheses, if its operator binds tighter than `above`. */
export function bare(fragment: Fragment, above = 0): Fragment {
  const [only] = fragment;
  const isGroup = fragment.length === 1 && typeof only === 'object' && 'rank' in only;
  return isGroup && only.rank > above ? only.pieces : fragment;
}

export const isParameter = ([only, other]: Fragment): boolean =>
  other === undefined && typeof only === 'object' && 'kind' in only && only.kind !== 'group';

export const infix = (left: Fragment, operator: string, right: Fragment, at: number): Fragment =>
  grouped(at, [bare(left, at - 1), ` ${operator} `, bare(right, at)]);

export const listed = (fragments: readonly Fragment[]): Fragment =>
  joined(
    fragments.map(fragment => bare(fragment)),
    ', ',
  );

export const called = (name: string, ...args: readonly (string | Fragment)[]): Fragment => [
  `${name}(`,
  listed(args.map(arg => (typeof arg === 'string' ? [arg] : arg))),
  ')',
];

const deepNesting = 'expressions that are nested this deeply';
export const nestedTooDeeply = (): ObError => new ObError('OBS_SQL_NOT_SUPPORTED', { what: deepNesting });
export const isNestedTooDeeply = (error: ObError): boolean => error.details['what'] === deepNesting;

/**
 * Returns the final text, with `?` for each parameter, and the source of each parameter. Throws
 * OBS_SQL_NOT_SUPPORTED if repeated operands have multiplied it beyond what a statement of so many tokens may
 * become.
 */
export function finish(fragment: Fragment, tokens = 0): Template {
  const parameters: Parameter[] = [];
  const pending: Fragment[number][] = [fragment];
  let [text, stepsLeft] = ['', translationStepsMax(tokens)];
  for (let piece = pending.pop(); piece !== undefined; piece = pending.pop()) {
    if (--stepsLeft < 0 || text.length > translatedTextMax) throw nestedTooDeeply();
    if (typeof piece === 'string') text += piece;
    else if (!('kind' in piece)) for (let at = piece.length - 1; at >= 0; at--) pending.push(piece[at] ?? '');
    else if (piece.kind === 'group') pending.push(')', piece.pieces, '(');
    else {
      text += '?';
      parameters.push(piece);
    }
  }
  return { sql: text, parameters };
}

/** Parameters show as `?`. */
export const textOf = (fragment: Fragment): string => finish(fragment).sql;

/** A string as an SQLite literal. A statement cannot contain NUL, so such text is written as bytes. */
export function quoteText(value: string): string {
  if (value.includes('\0')) return `CAST(${quoteBytes(Buffer.from(value, 'utf8'))} AS TEXT)`;
  return value.includes("'") ? `'${value.replaceAll("'", "''")}'` : `'${value}'`;
}

export const numberSql = (text: string): Fragment =>
  text.startsWith('-') ? grouped(rank.sign, [text]) : [text];

export const quoteBytes = (bytes: Uint8Array): string => `x'${Buffer.from(bytes).toString('hex')}'`;

export const quoteName = (name: string): string =>
  name.includes('"') ? `"${name.replaceAll('"', '""')}"` : `"${name}"`;

/** Names in MySQL, but keywords that SQLite does not take as names. */
const keywords =
  /^(autoincrement|commit|deferrable|escape|isnull|nothing|notnull|raise|returning|transaction)$/i;

/** In quotes if the client quoted it, or SQLite needs them. */
export const nameSql = ({ kind, text }: Name): string =>
  kind === 'quoted' || keywords.test(text) ? quoteName(text) : text;

export function quoteCell(value: Cell): string {
  if (value === null) return 'NULL';
  if (typeof value === 'number' || typeof value === 'bigint') return String(value);
  return typeof value === 'string' ? quoteText(value) : quoteBytes(value);
}

export function bindTemplate(
  template: Template,
  resolve: (value: SessionValue) => Cell,
): readonly PlanParameter[] {
  return template.parameters.map(parameter =>
    parameter.kind === 'session' ? { kind: 'value', value: resolve(parameter.value) } : parameter,
  );
}
