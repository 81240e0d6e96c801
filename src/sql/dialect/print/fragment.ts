/**
 * Fragments of SQLite text with embedded parameters. A rewrite may reorder, repeat or drop operands. Each `?` moves with its
 * fragment, so the parameter list always matches the order of the final text.
 */
import type { Cell } from '../../../base/cell.ts';
import type { PlanParameter } from '../../plan.ts';

/** What a session function stands for; resolved each time the statement runs. */
export type SessionValue =
  | { readonly kind: 'last-insert-id' | 'row-count' | 'found-rows' | 'connection-id' }
  /** `schema-name` is the tenant's name if the client selected no database */
  | { readonly kind: 'schema' | 'schema-name' | 'user' }
  | { readonly kind: 'user-variable' | 'system-variable'; readonly name: string };

export type Piece =
  | string
  | { readonly kind: 'client'; readonly index: number }
  | { readonly kind: 'session'; readonly value: SessionValue };

export type Fragment = readonly Piece[];

export interface Template {
  readonly sql: string;
  readonly parameters: readonly Exclude<Piece, string>[];
}

/** Composes fragments: sql`substr(${text}, 1, ${length})`. Plain strings are SQL text, not values. */
export function sql(parts: TemplateStringsArray, ...values: readonly (string | Fragment)[]): Fragment {
  const pieces: Piece[] = [];
  parts.forEach((part, index) => {
    if (part !== '') pieces.push(part);
    const value = values[index];
    if (typeof value === 'string') pieces.push(value);
    else if (value !== undefined) for (const piece of value) pieces.push(piece);
  });
  return pieces;
}

export function joined(fragments: readonly Fragment[], between: string): Fragment {
  const pieces: Piece[] = [];
  fragments.forEach((fragment, index) => {
    if (index > 0) pieces.push(between);
    for (const piece of fragment) pieces.push(piece);
  });
  return pieces;
}

/** Returns the final text, with `?` for each parameter, and the source of each parameter. */
export function finish(fragment: Fragment): Template {
  const parameters: Exclude<Piece, string>[] = [];
  let text = '';
  for (const piece of fragment) {
    if (typeof piece === 'string') {
      text += piece;
    } else {
      text += '?';
      parameters.push(piece);
    }
  }
  return { sql: text, parameters };
}

/** The text of a fragment without parameters; parameters show as `?`. For comparison and names only. */
export const textOf = (fragment: Fragment): string =>
  fragment.map(piece => (typeof piece === 'string' ? piece : '?')).join('');

/** A string as an SQLite literal. A statement cannot contain NUL, so such text is written as bytes. */
export function quoteText(value: string): string {
  if (value.includes('\0')) return `CAST(${quoteBytes(Buffer.from(value, 'utf8'))} AS TEXT)`;
  return value.includes("'") ? `'${value.replaceAll("'", "''")}'` : `'${value}'`;
}

export const quoteBytes = (bytes: Uint8Array): string => `x'${Buffer.from(bytes).toString('hex')}'`;

export const quoteName = (name: string): string =>
  name.includes('"') ? `"${name.replaceAll('"', '""')}"` : `"${name}"`;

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
    parameter.kind === 'client' ? parameter : { kind: 'value', value: resolve(parameter.value) },
  );
}

export const trimmed = (fragment: Fragment): Fragment => (fragment[0] === ' ' ? fragment.slice(1) : fragment);
